# Puma's process title overwrites its environment, so a restart needs the settings from a file.
ENV.update(File.readlines('.env', chomp: true).to_h { |line| line.split('=', 2) })

environment 'production'
threads 32, 32
bind "tcp://127.0.0.1:#{ENV.fetch('WEB')}"
