/**
 * Redis' commands for keys, and for the scripts that work on them. They get an error that explains why Hearsay lacks
 * them.
 */
export const keyCommands: ReadonlySet<string> = new Set(
  `append bitcount bitfield bitfield_ro bitop bitpos blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin
  copy dbsize decr decrby del delex digest dump eval eval_ro evalsha evalsha_ro exists expire expireat expiretime
  fcall fcall_ro function geoadd geodist geohash geopos georadius georadius_ro georadiusbymember
  georadiusbymember_ro geosearch geosearchstore get getbit getdel getex getrange getset hdel hexists hexpire
  hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen hmget hmset hpersist hpexpire
  hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals incr incrby incrbyfloat
  keys lcs lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem lset ltrim memory mget migrate move
  mset msetex msetnx object persist pexpire pexpireat pexpiretime pfadd pfcount pfdebug pfmerge psetex pttl
  randomkey rename renamenx restore restore-asking rpop rpoplpush rpush rpushx sadd scan scard script sdiff
  sdiffstore set setbit setex setnx setrange sinter sintercard sinterstore sismember smembers smismember smove
  sort sort_ro spop srandmember srem sscan strlen substr sunion sunionstore swapdb touch ttl type unlink watch
  xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange
  xsetid xtrim zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop zmscore
  zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex
  zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion
  zunionstore`.split(/\s+/),
);
