# docker build -t chaosboard -f deploy/Dockerfile .
FROM python:3.13-slim

# Pango lays out the text of PDF reports. Agents make rules of nftables.
RUN apt-get update \
 && apt-get install -y --no-install-recommends libpangoft2-1.0-0 libnftables1 \
 && rm -rf /var/lib/apt/lists/*

WORKDIR /opt/chaosboard
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt
COPY . .
RUN sphinx-build -q -b json docs docs/_build \
 && python -m compileall -q apps chaosboard engine \
 && chmod -R a+rX . \
 && useradd --uid 10001 --home-dir /var/lib/chaosboard --create-home chaosboard \
 && chmod 700 /var/lib/chaosboard

ENV CHAOSBOARD_STATE=/var/lib/chaosboard HOST=0.0.0.0
USER 10001
EXPOSE 8000
ENTRYPOINT ["python", "manage.py"]
CMD ["part", "web"]
