# The shipped image in a real cluster: deploy/kind/up.sh test. Everything else is tested by .ci/run.
name: kind
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true
jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
    # Actions by commit: a tag can be moved.
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        persist-credentials: false
    - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
      with:
        python-version: "3.13"
    - name: Environment
      run: make venv
    - name: kind
      # The runner has docker, helm and kubectl; kind is a Go program, which names its node image by digest.
      run: |
        go install sigs.k8s.io/kind@v0.33.0
        echo "$(go env GOPATH)/bin" >> "$GITHUB_PATH"
    - name: kwok
      run: tests/conformance/build.sh kwok
    - name: Install and test
      env:
        STOWPLAN_REQUIRE_ORACLE: "1" # A missing program fails its test, which would otherwise be skipped.
      run: make test-kind
    - name: What the cluster says
      if: failure()
      run: |
        export KUBECONFIG=build/kind/kubeconfig
        kubectl get sprof,nodes,pods --all-namespaces --output wide || true
        kubectl --namespace stowplan-system describe pods || true
        kubectl --namespace stowplan-system logs --all-containers --tail=200 --selector app.kubernetes.io/part-of=stowplan || true
