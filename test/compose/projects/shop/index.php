<?php
$sum = pg_fetch_result(pg_query(pg_connect(getenv("DATABASE")), "select 40 + 2"), 0, 0);
$cache = new Redis();
$cache->connect("cache");
echo "visit {$cache->incr("visits")}, sum $sum\n";
