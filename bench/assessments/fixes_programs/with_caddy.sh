# Caddy with its default timeouts.
cat > Caddyfile <<END
{
    admin off
    grace_period 1s
}
:$1 {
    bind 127.0.0.1
    reverse_proxy /product 127.0.0.1:$2 {
        rewrite /
    }
}
END
XDG_CONFIG_HOME=. XDG_DATA_HOME=. exec caddy run
