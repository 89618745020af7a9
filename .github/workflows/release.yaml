# A tag such as v1.2.3 publishes the image and the chart to an OCI registry, and the wheel with a GitHub release.
# The environment "release" needs the variable REGISTRY (host and path, as in registry.example.com/team) and the secrets
# REGISTRY_USER and REGISTRY_PASSWORD.
name: release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
jobs:
  ci:
    uses: ./.github/workflows/ci.yaml
  # Each architecture is built on its own hardware. The published tag keeps the attestations of both images.
  image:
    needs: ci
    strategy:
      matrix:
        include:
        - {architecture: amd64, runner: ubuntu-24.04}
        - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    environment: release
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        persist-credentials: false
    - name: Build and push
      env:
        ARCHITECTURE: ${{ matrix.architecture }}
        REGISTRY: ${{ vars.REGISTRY }}
        REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
        REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
      run: |
        image="${REGISTRY:?set the variable REGISTRY}/stowplan:$GITHUB_SHA-$ARCHITECTURE"
        docker login "${REGISTRY%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
        # Docker's default builder cannot attach a bill of materials or provenance.
        docker buildx create --driver docker-container --use
        docker buildx build --file deploy/image/Dockerfile --tag "$image" --sbom=true --provenance=mode=max --push .
  release:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    environment: release
    permissions:
      contents: write
    env:
      REGISTRY: ${{ vars.REGISTRY }}
    # The runner has docker, gh and helm.
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        persist-credentials: false
    - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
      with:
        python-version: "3.13"
    - name: Environment
      run: make venv
    - name: Build
      run: deploy/release.sh "$GITHUB_REF_NAME" "$REGISTRY/stowplan" dist
    - name: Publish the image and the chart
      env:
        REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
        REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
      run: |
        docker login "${REGISTRY%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
        helm registry login "${REGISTRY%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
        docker buildx imagetools create --tag "$REGISTRY/stowplan:${GITHUB_REF_NAME#v}" \
          "$REGISTRY/stowplan:$GITHUB_SHA-amd64" "$REGISTRY/stowplan:$GITHUB_SHA-arm64"
        helm push "dist/stowplan-${GITHUB_REF_NAME#v}.tgz" "oci://$REGISTRY/charts"
    - name: Publish the release
      env:
        GH_TOKEN: ${{ github.token }}
      run: gh release create "$GITHUB_REF_NAME" dist/*.whl dist/*.tgz dist/crds.yaml --verify-tag --notes-file dist/notes.md
