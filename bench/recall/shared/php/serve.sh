#!/bin/bash
# serve.sh PORT: runs PHP-FPM behind nginx, as the entry point of a container does.
fpm=(/usr/sbin/php-fpm*)
[ -x "${fpm[-1]}" ] || { echo "PHP-FPM is missing. Install the package php-fpm."; exit 1; }

cat > fpm.conf <<END
[global]
error_log = $PWD/web.log
[www]
user = $(id -un)
listen = $PWD/fpm.sock
pm = ondemand
pm.max_children = 64
clear_env = no
END

cat > nginx.conf <<END
daemon off;
user $(id -un) $(id -gn);
pid nginx.pid;
error_log stderr;
events {}
http {
  access_log off;
  server {
    listen 127.0.0.1:$1;
    location / {
      fastcgi_pass unix:$PWD/fpm.sock;
      fastcgi_param SCRIPT_FILENAME $PWD/index.php;
      fastcgi_param REQUEST_METHOD \$request_method;
      fastcgi_param REQUEST_URI \$request_uri;
    }
  }
}
END

rm -f fpm.sock
"${fpm[-1]}" --nodaemonize --allow-to-run-as-root --fpm-config fpm.conf &
php=$!
until [ -S fpm.sock ]; do kill -0 $php || exit 1; sleep 0.1; done
/usr/sbin/nginx -p "$PWD" -c nginx.conf &
nginx=$!

# Both servers take SIGQUIT for a graceful stop.
trap 'kill -QUIT $nginx; wait $nginx; kill -QUIT $php; wait $php; exit 0' TERM
wait
