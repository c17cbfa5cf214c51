<?php
// The argument is `streams` or `curl`.
while ($url = trim(fgets(STDIN))) {
    if ($argv[1] == "curl") {
        curl_setopt($call = curl_init($url), CURLOPT_RETURNTRANSFER, true);
        echo curl_exec($call) === false ? "error" : curl_getinfo($call, CURLINFO_RESPONSE_CODE), "\n";
    } else {
        echo explode(" ", @get_headers($url)[0] ?? "no error")[1], "\n";
    }
}
