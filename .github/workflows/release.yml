# A tag v* becomes a release with all that `make release` makes, for x86-64 and ARM, and an image.
name: release
on:
  push:
    tags: ['v*']

permissions:
  contents: read

env:
  IMAGE: ghcr.io/${{ github.repository_owner }}/registry-agent

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    strategy:
      matrix:
        include:
          - machine: x86_64
            runner: ubuntu-24.04
          - machine: aarch64
            runner: ubuntu-24.04-arm
    runs-on: ${{ matrix.runner }}
    needs: test
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - name: Compare the tag with the version in pom.xml
        run: test "$GITHUB_REF_NAME" = "v$(sh dev/version.sh)"
      - run: sudo apt-get update && sudo apt-get install -y jq maven rpm
      - run: make release
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.machine }}
          path: target/release

  # Maven's plugins, which the build runs, get no token that may push.
  image:
    strategy:
      matrix:
        include:
          - machine: x86_64
            runner: ubuntu-24.04
          - machine: aarch64
            runner: ubuntu-24.04-arm
    runs-on: ${{ matrix.runner }}
    needs: build
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          name: ${{ matrix.machine }}
          path: target/packages
      - name: Push the image of this architecture
        env:
          TOKEN: ${{ github.token }}
        run: |
          image=${IMAGE,,}:${GITHUB_REF_NAME#v}-${{ matrix.machine }}
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker build --tag "$image" .
          docker push "$image"

  publish:
    runs-on: ubuntu-24.04
    needs: image
    permissions:
      contents: write
      packages: write
      # Lets cosign obtain a short-lived Sigstore certificate for this workflow and tag.
      id-token: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          path: release
      - uses: sigstore/cosign-installer@v4.1.2
      - name: Collect the files
        run: |
          # Both builds contain the architecture-independent files. Those of x86-64 are kept.
          mkdir files
          cp release/aarch64/* files
          cp release/x86_64/* files
          (cd files && rm SHA256SUMS && sha256sum -- * >SHA256SUMS)
      - name: Sign the checksums
        working-directory: files
        run: cosign sign-blob --yes --bundle SHA256SUMS.sigstore.json SHA256SUMS
      - name: Verify the files as docs/install.md describes
        working-directory: files
        run: |
          cosign verify-blob SHA256SUMS --bundle SHA256SUMS.sigstore.json \
            --certificate-identity "https://github.com/$GITHUB_REPOSITORY/.github/workflows/release.yml@refs/tags/$GITHUB_REF_NAME" \
            --certificate-oidc-issuer https://token.actions.githubusercontent.com
          sha256sum --check SHA256SUMS
      - name: Publish the files
        run: |
          version=${GITHUB_REF_NAME#v}
          sed "1,/^## $version/d; /^## /,\$d; s,](docs/,](https://github.com/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/," CHANGELOG.md >notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "registry $version" --notes-file notes.md files/*
      - name: Publish the image for both architectures
        run: |
          image=${IMAGE,,}:${GITHUB_REF_NAME#v}
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker buildx imagetools create --tag "$image" --tag "${IMAGE,,}:latest" "$image-x86_64" "$image-aarch64"
