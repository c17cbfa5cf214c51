package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
)

// With the file of a CA as its argument, it trusts only that.
func main() {
	if len(os.Args) > 1 {
		pem, _ := os.ReadFile(os.Args[1])
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(pem)
		http.DefaultClient.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		response, err := http.Get(lines.Text())
		if err != nil {
			fmt.Println(err)
			continue
		}
		io.Copy(io.Discard, response.Body)
		response.Body.Close()
		fmt.Println(response.StatusCode, response.Proto)
	}
}
