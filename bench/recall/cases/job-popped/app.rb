require 'json'
require 'redis'
require 'sinatra'

get('/health') { 'ok' }

post '/invoices' do
  redis = Redis.new(host: '127.0.0.1', port: ENV['REDIS'], timeout: 1, reconnect_attempts: 0)
  redis.lpush('jobs', JSON.parse(request.body.read).fetch('ref'))
  202
ensure
  redis.close
end

get '/invoices' do
  content_type :json
  (File.exist?('invoices.txt') ? File.readlines('invoices.txt', chomp: true) : []).to_json
end
