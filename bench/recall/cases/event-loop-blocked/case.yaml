set: new
language: python
weakness: An async endpoint makes a blocking call, which stalls all other pages.
source: https://github.com/sgl-project/sglang/pull/33252
confirmed: With shipping paused and 5 quotes open, /products has no answer in 5 s. When fixed, 200 at once.
kinds: [cascade]
service: web
start:
  web: uvicorn --port $WEB app:app
libraries: [fastapi==0.115.6, uvicorn==0.34.0, requests==2.32.3]
