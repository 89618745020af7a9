# Adds this package to Stowplan's image. See the README beside this file.
ARG STOWPLAN_IMAGE=stowplan
FROM ${STOWPLAN_IMAGE}
USER 0
COPY . /src
# Stowplan's environment has no pip, so the base image's pip installs into it. The lint fails if a plugin does not load.
RUN pip --python /opt/stowplan/bin/python install --no-deps --no-cache-dir /src \
 && stowplan profile lint /src/profile.yaml
USER 65532:65532
