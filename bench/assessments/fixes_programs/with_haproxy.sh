# HAProxy with the timeouts of Debian's package.
cat > haproxy.cfg <<END
defaults
    mode http
    timeout connect 5s
    timeout client 50s
    timeout server 50s
frontend shop
    bind 127.0.0.1:$1
    monitor-uri /
    default_backend ratings
backend ratings
    http-request set-path /
    server one 127.0.0.1:$2
END
exec haproxy -n 1000 -f haproxy.cfg
