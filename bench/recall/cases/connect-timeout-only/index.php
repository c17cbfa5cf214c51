<?php

$fixed = getenv('FIXED') === '1';
if ($_SERVER['REQUEST_URI'] === '/health') {
    exit('ok');
}

$call = curl_init('http://127.0.0.1:' . getenv('API') . '/rate');
curl_setopt_array($call, [CURLOPT_RETURNTRANSFER => true, CURLOPT_FAILONERROR => true, CURLOPT_CONNECTTIMEOUT => 1]);
if ($fixed) {
    curl_setopt($call, CURLOPT_TIMEOUT, 2);
}
$body = curl_exec($call);
if ($body === false) {
    error_log('rates failed: ' . curl_error($call));
    http_response_code(503);
    exit('Try again later.');
}
header('Content-Type: application/json');
echo $body;
