<?php

$fixed = getenv('FIXED') === '1';
if ($_SERVER['REQUEST_URI'] === '/health') {
    exit('ok');
}

try {
    $store = new Redis();
    $store->connect('127.0.0.1', (int) getenv('REDIS'), 1, null, 0, 1);
    $posts = $store->lLen('posts:anna');
    if ($posts === false) {
        throw new RedisException('the command failed');
    }
} catch (RedisException $error) {
    error_log((string) $error);
    if ($fixed) {
        http_response_code(503);
    }
    exit('<h1>Sorry</h1><p>We could not connect to the database.</p>');
}
echo "<h1>Anna</h1><p>Writes about tea and rice.</p><p>Posts: $posts</p>";
