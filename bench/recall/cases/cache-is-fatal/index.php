<?php

$fixed = getenv('FIXED') === '1';
if ($_SERVER['REQUEST_URI'] === '/health') {
    exit('ok');
}

function render(): string
{
    return '<h1>Products</h1><ul><li>tea</li><li>rice</li></ul>';
}

try {
    $cache = new Redis();
    $cache->connect('127.0.0.1', (int) getenv('REDIS'), 1, null, 0, 1);
    $page = $cache->get('products');
    if ($page === false) {
        $page = render();
        $cache->setex('products', 60, $page);
    }
} catch (RedisException $error) {
    if (!$fixed) {
        throw $error;
    }
    error_log('cache skipped: ' . $error->getMessage());
    $page = render();
}
echo $page;
