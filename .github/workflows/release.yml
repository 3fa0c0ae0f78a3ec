# Turns a tag such as v1.2.3 into a release. `make release` makes all files; this only uploads them.
#
# The repository's variable IMAGE names the image without a tag: registry.example/team/tenured.
# Without it, the image is only among the release's files. The secrets REGISTRY_USER and
# REGISTRY_PASSWORD log in there. Without them, the job's own token does.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: write
  packages: write

jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init # the tests of the files make namespaces
    steps:
      - name: Install git, make and gh
        run: |
          apt-get update -q
          apt-get install -y -q --no-install-recommends ca-certificates git make gh
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install micromamba, which fetches what Debian lacks
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
          post-cleanup: none
      - run: make release TAG="$GITHUB_REF_NAME"
      - run: tools/setup.sh test && tests/install/release.sh
      - name: Upload the image
        if: vars.IMAGE != ''
        env:
          IMAGE: ${{ vars.IMAGE }}
          REGISTRY_USER: ${{ secrets.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          version=${GITHUB_REF_NAME#v}
          printenv REGISTRY_PASSWORD |
            skopeo login --username "$REGISTRY_USER" --password-stdin "${IMAGE%%/*}"
          skopeo copy --all "oci-archive:build/release/tenure-$version.oci.tar" \
            "docker://$IMAGE:$version"
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" --title "tenure ${GITHUB_REF_NAME#v}" \
            --notes "CHANGELOG.md says what is new, and what you must do when you upgrade." \
            build/release/*
