set: new
language: ruby
weakness: The worker removes a job from the queue before it has done it.
source: https://github.com/resque/resque/issues/93
confirmed: 29 of 30 invoices after SIGKILL and a new start of the worker. When fixed, 30.
kinds: [lost-effect]
service: printer
start:
  web: puma -C puma.rb
  printer: ruby worker.rb printer-$WEB
