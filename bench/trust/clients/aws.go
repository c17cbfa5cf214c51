package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// The AWS SDK with an http.Client of the application's own.
func status(url string) any {
	settings, err := config.LoadDefaultConfig(context.Background(),
		config.WithHTTPClient(&http.Client{}),
		config.WithRegion("us-east-1"),
		config.WithRetryMaxAttempts(1),
		config.WithEC2IMDSClientEnableState(imds.ClientDisabled),
		config.WithCredentialsProvider(credentials.NewStaticCredentialsProvider("none", "none", "")))
	if err != nil {
		return err
	}
	client := sts.NewFromConfig(settings, func(options *sts.Options) { options.BaseEndpoint = aws.String(url) })
	_, err = client.GetCallerIdentity(context.Background(), nil)
	var answer *awshttp.ResponseError
	if err == nil {
		return http.StatusOK
	} else if errors.As(err, &answer) && answer.HTTPStatusCode() != 0 {
		return answer.HTTPStatusCode()
	}
	return err
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(status(lines.Text()))
	}
}
