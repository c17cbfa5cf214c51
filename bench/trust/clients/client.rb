require "net/http"

# With the file of a CA as its argument, it trusts only that.
$stdout.sync = true
$stdin.each_line do |line|
  url = URI(line.strip)
  puts Net::HTTP.start(url.host, url.port, use_ssl: true, ca_file: ARGV[0]) { |http| http.get("/").code }
rescue StandardError => error
  puts error.class
end
