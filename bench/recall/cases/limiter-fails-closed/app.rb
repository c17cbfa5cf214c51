require 'json'
require 'redis'
require 'sinatra'

FIXED = ENV['FIXED'] == '1'

def over_limit?(client)
  redis = Redis.new(host: '127.0.0.1', port: ENV['REDIS'], timeout: 1, reconnect_attempts: 0)
  key = "requests:#{client}:#{Time.now.to_i}"
  count, = redis.pipelined do |batch|
    batch.incr(key)
    batch.expire(key, 2)
  end
  count > 1000
rescue Redis::BaseError, SystemCallError => e
  raise unless FIXED

  warn "rate limit skipped: #{e.message}"
  false
ensure
  redis.close
end

get('/health') { 'ok' }

get '/products' do
  halt 429 if over_limit?(request.ip)
  content_type :json
  %w[tea rice].to_json
end
