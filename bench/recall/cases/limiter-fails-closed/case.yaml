set: new
language: ruby
weakness: An error of the rate limiter fails the request.
source: https://github.com/we-promise/sure/pull/840
confirmed: 500 with Redis stopped. When fixed, 200 with the products.
kinds: [hard-dependency]
service: web
start:
  web: puma -C puma.rb
