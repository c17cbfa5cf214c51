# nginx with its default timeouts.
cat > nginx.conf <<END
daemon off;
pid nginx.pid;
events {}
http {
    access_log off;
    server {
        listen 127.0.0.1:$1;
        location = / { return 200; }
        location /product { proxy_pass http://127.0.0.1:$2/; }
    }
}
END
exec nginx -p . -c nginx.conf -e stderr
