# The image of Stowplan: docker build -f deploy/image/Dockerfile -t stowplan:VERSION .
#
# The packages are those of the lock files beside this one, checked by hash; `make lock` writes them. Nothing is compiled:
# the base needs no tools, and what is built in the first stage runs in the second, which has the same base.
# Pin the base by digest where builds must be repeatable: --build-arg BASE=python:3.13-slim@sha256:...
ARG BASE=python:3.13-slim

FROM ${BASE} AS build
ENV PIP_DISABLE_PIP_VERSION_CHECK=1 \
    PIP_NO_CACHE_DIR=1 \
    PIP_ONLY_BINARY=:all: \
    PIP_ROOT_USER_ACTION=ignore
WORKDIR /src
COPY deploy/image/build-requirements.txt deploy/image/requirements.txt ./deploy/image/
RUN python -m venv /build \
 && /build/bin/pip install --no-deps --require-hashes -r deploy/image/build-requirements.txt \
 && python -m venv /opt/stowplan \
 && /opt/stowplan/bin/pip install --no-deps --require-hashes -r deploy/image/requirements.txt
COPY pyproject.toml README.md LICENSE NOTICE ./
COPY scheduler ./scheduler
COPY autoscaling ./autoscaling
COPY operator ./operator
COPY examples ./examples
# Without build isolation and dependencies nothing more is fetched. An installer has no place in the result.
RUN /build/bin/pip wheel --no-deps --no-build-isolation --no-index --wheel-dir /wheels . \
 && /opt/stowplan/bin/pip install --no-deps --no-index /wheels/stowplan-*.whl \
 && /opt/stowplan/bin/python -m pip uninstall --yes pip \
 && /opt/stowplan/bin/stowplan --version

FROM ${BASE}
LABEL org.opencontainers.image.title="stowplan" \
      org.opencontainers.image.description="Predicts what a change does to the cost and availability of a Kubernetes cluster, before you apply it" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /opt/stowplan /opt/stowplan
# The root file system may be read-only: bytecode is compiled already, and what is written goes to volumes.
ENV PATH=/opt/stowplan/bin:$PATH \
    HOME=/tmp \
    PYTHONDONTWRITEBYTECODE=1 \
    PYTHONUNBUFFERED=1
# A number, so that runAsNonRoot can be checked. It has no name, and nothing of its own.
USER 65532:65532
WORKDIR /tmp
ENTRYPOINT ["stowplan"]
CMD ["--help"]
