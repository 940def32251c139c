#!/usr/bin/env bash
# Sends drawn requests through Apus and nginx to one php-fpm, and compares the variables and bodies that the script gets. Also checks
# that `files` serves no source, a killed worker, and the slot of a script whose client has left.
#
#   APUS       the program to check; default: built from this repository
#   APUS_SEED  the seed of the requests; default 1
#   APUS_KEEP  set it to keep the directory with configurations and logs
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=../../lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

require_packages curl jq nginx php-fpm python3
build_apus
# shellcheck source-path=SCRIPTDIR source=../../support/servers.sh
source "$APUS_ROOT/Integration/support/servers.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/checks.sh
source "$SUPPORT/checks.sh"
# shellcheck source-path=SCRIPTDIR source=../../support/php.sh
source "$SUPPORT/php.sh"

ROOT=$WORK/site FPM=127.0.0.1:$(free_port) NGINX=127.0.0.1:$(free_port)
mkdir -p "$ROOT/api" "$WORK/nginx"
for script in index app api/v2; do
    cat >"$ROOT/$script.php" <<'PHP'
<?php $variables = array_filter($_SERVER, 'is_string') + ['body' => md5(file_get_contents('php://input'))];
echo json_encode(array_map('bin2hex', $variables));
PHP
done
echo '<?php echo "half"; while (ob_get_level()) ob_end_flush(); flush(); posix_kill(getmypid(), 9);' >"$ROOT/killed.php"
echo '<?php touch(__DIR__ . "/begun"); while (!is_dir(__DIR__ . "/go")) usleep(10000);' >"$ROOT/waiting.php"
start_php fpm "$FPM" 2
# With this setting, php-fpm compares its status path with PATH_INFO.
LEGACY=127.0.0.1:$(free_port)
mkdir "$WORK/ini" && echo 'cgi.fix_pathinfo = 0' >"$WORK/ini/legacy.ini"
PHP_SETTINGS='pm.status_path = /status' start_php legacy "$LEGACY" 1 env "PHP_INI_SCAN_DIR=$WORK/ini"

cat >"$WORK/nginx.conf" <<CONF
daemon off; master_process off; pid $WORK/nginx/pid; events {}
http {
    access_log off;
    $(for kind in client_body proxy fastcgi uwsgi scgi; do echo "${kind}_temp_path $WORK/nginx/$kind;"; done)
    server {
        listen $NGINX;
        server_name shop.example;
        root $ROOT;
        location / { rewrite ^ /index.php last; }
        location ~ ^/(index|app|api/v2)\.php(/|\$) {
            fastcgi_split_path_info ^(.+?\.php)(/.*)\$;
            include /etc/nginx/fastcgi.conf;
            fastcgi_param PATH_INFO \$fastcgi_path_info if_not_empty;
            fastcgi_pass $FPM;
        }
    }
}
CONF
start nginx nginx -e "$WORK/nginx/errors" -c "$WORK/nginx.conf"
wait_until 20 curl --silent --fail "http://$NGINX/" || die "nginx does not serve: $(cat "$WORK/nginx.log")"

cat >"$WORK/node.yaml" <<YAML
node: {threads: 2, state_directory: "$WORK/state"}
admin: {address: "unix:$WORK/node.sock"}
listeners:
  web:
    address: "127.0.0.1:0"
    routes:
      - match: {host: files.example}
        files: {directory: "$ROOT", index: index.php, try: ["\${path}", "\${path}/", "\${path}.php"], precompressed: true}
      - {match: {host: legacy.example}, pool: legacy}
      - pool: php
pools:
  legacy: {fastcgi: {root: "$ROOT", scripts: [/index.php], path_info: true}, backends: ["$LEGACY"]}
  php:
    fastcgi: {root: "$ROOT", scripts: [/index.php, /app.php, /api/v2.php, /killed.php, /waiting.php], path_info: true}
    timeouts: {response: 10m}
    queue: {timeout: 10m}
    backends: [{address: "$FPM", max_connections: 1}]
YAML
start_node node "$WORK/node.yaml"
run_checks variables python3 -B "$APUS_ROOT/Integration/checks/fastcgi/compare.py" "$NODE_ADDRESS" "$NGINX" "${APUS_SEED:-1}"

touch "$ROOT"/{a.PHP,a.phtml,a.phar,a.php5,app.php.gz,app.php.bak,style.css}
for path in / /app /app.php /app.php.gz /app.php.bak /a.PHP /a.phtml /a.phar /a.php5; do
    expect_status "$path serves no source" 404 --compressed --header 'Host: files.example' "http://$NODE_ADDRESS$path"
done
expect_status "other files are served" 200 --header 'Host: files.example' "http://$NODE_ADDRESS/style.css"

for query in full json xml html openmetrics; do
    expect_status "php-fpm's status page is hidden: $query" 404 --header 'Host: legacy.example' "http://$NODE_ADDRESS/index.php/status?$query"
done
expect_status "other paths reach the script" 200 --header 'Host: legacy.example' "http://$NODE_ADDRESS/index.php/other"

expect "the page of a killed worker is incomplete" not curl --silent --fail "http://$NODE_ADDRESS/killed.php"

start leaving curl --silent --http2-prior-knowledge "http://$NODE_ADDRESS/waiting.php"
wait_until 20 test -e "$ROOT/begun" || die "the script does not start"
kill_group "$STARTED"
start next curl --silent --fail "http://$NODE_ADDRESS/"
expect "a script whose client has left keeps its slot" wait_until 20 metric_exceeds node '^apus_queue_waiting' 0
mkdir "$ROOT/go"
expect "the next request gets the slot when the script ends" wait "$STARTED"
summarize
