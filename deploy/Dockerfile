# docker build -t chaosboard -f deploy/Dockerfile .
# With `--target full`, the image also has the parts that deploy/trim.py leaves out.
FROM python:3.13-slim AS base
# Network faults make rules of nftables. The command `laptop` starts its own Redis.
RUN apt-get update \
 && apt-get install -y --no-install-recommends libnftables1 redis-server \
 && apt-get clean && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 10001 --home-dir /var/lib/chaosboard --create-home chaosboard \
 && chmod 700 /var/lib/chaosboard
WORKDIR /opt/chaosboard
# chaosboard neither offers nor targets a container with this label.
LABEL chaosboard.part=image
ENV CHAOSBOARD_STATE=/var/lib/chaosboard HOST=0.0.0.0
EXPOSE 8000
ENTRYPOINT ["python", "manage.py"]
CMD ["part", "web"]

FROM base AS packages
COPY requirements.txt .
RUN pip install --no-cache-dir --root /packages -r requirements.txt

FROM packages AS trimmed
RUN apt-get update && apt-get install -y --no-install-recommends binutils
COPY deploy/trim.py .
RUN python trim.py /packages

FROM base AS source
COPY --from=packages /packages /
COPY requirements.txt requirements-docs.txt ./
RUN pip install --no-cache-dir -r requirements-docs.txt
COPY . .
RUN sphinx-build -q -b json docs docs/_build \
 && rm -r docs/_build/.doctrees docs/_build/environment.pickle \
 && python -m compileall -q apps chaosboard engine \
 && chmod -R a+rX .

FROM base AS full
# Pango lays out the text of PDF reports.
RUN apt-get update \
 && apt-get install -y --no-install-recommends libpangoft2-1.0-0 \
 && apt-get clean && rm -rf /var/lib/apt/lists/*
COPY --from=packages /packages /
COPY --from=source /opt/chaosboard .
USER 10001

FROM base AS small
COPY --from=trimmed /packages /
COPY --from=source /opt/chaosboard .
# With that file, messages name the full image as the remedy for a missing part.
RUN python deploy/trim.py && touch .small-image
USER 10001
