require 'redis'

FIXED = ENV['FIXED'] == '1'
redis = Redis.new(host: '127.0.0.1', port: ENV['REDIS'], timeout: 1, reconnect_attempts: 0)
stopping = false
trap('TERM') { stopping = true }
warn 'ready'

until stopping
  begin
    ref = if FIXED
            redis.lindex('working', -1) || redis.brpoplpush('jobs', 'working', timeout: 1)
          else
            redis.brpop('jobs', timeout: 1)&.last
          end
    next unless ref

    sleep 0.08 # Rendering takes time.
    File.write('invoices.txt', "#{ref}\n", mode: 'a')
    redis.lrem('working', 1, ref) if FIXED
  rescue Redis::BaseError, SystemCallError => e
    warn e.full_message
    sleep 0.5
  end
end
