# Publishes a release for each tag v*: the files that `make release` builds and two container images, for x86-64 and ARM64.
name: release
on:
  push:
    tags: ['v*']

permissions:
  contents: read

env:
  # Image names must be lowercase, so the steps use ${IMAGE_PREFIX,,}.
  IMAGE_PREFIX: ghcr.io/${{ github.repository_owner }}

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
      - name: Check that the tag matches the version in pom.xml
        run: test "$GITHUB_REF_NAME" = "v$(sh dev/version.sh)"
      - run: sudo apt-get update && sudo apt-get install -y jq maven rpm
      - run: make release
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.machine }}
          path: target/release

  # This is a separate job so that the Maven plugins of the build never run with a token that can push images.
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
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: ${{ matrix.machine }}
          path: target/release
      - name: Build the images from the release archive
        run: |
          mkdir target/unpacked
          tar --extract --strip-components=1 --directory target/unpacked --file target/release/registry-*-linux-${{ matrix.machine }}.tar.gz
          for target in agent haproxy; do
            docker build --build-context dist=target/unpacked --target "$target" --tag "registry-$target" .
          done
      - name: Test the images
        run: dev/images-test.sh
      - name: Push the images for this architecture
        env:
          TOKEN: ${{ github.token }}
        run: |
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          for name in registry-agent registry-haproxy; do
            image=${IMAGE_PREFIX,,}/$name:${GITHUB_REF_NAME#v}-${{ matrix.machine }}
            docker tag "$name" "$image"
            docker push "$image"
          done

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
          # Both builds contain the architecture-independent files. Keep the copies from the x86-64 build.
          mkdir files
          cp release/aarch64/* files
          cp release/x86_64/* files
          (cd files && rm SHA256SUMS && sha256sum -- * >SHA256SUMS)
      - name: Sign the checksums
        working-directory: files
        run: cosign sign-blob --yes --bundle SHA256SUMS.sigstore.json SHA256SUMS
      - name: Verify the files as the installation guide describes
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
          cat >>notes.md <<END

          ### Container images

          - \`${IMAGE_PREFIX,,}/registry-agent:$version\`
          - \`${IMAGE_PREFIX,,}/registry-haproxy:$version\`
          END
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "registry $version" --notes-file notes.md files/*
      - name: Publish the multi-architecture images
        run: |
          version=${GITHUB_REF_NAME#v}
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          for name in registry-agent registry-haproxy; do
            image=${IMAGE_PREFIX,,}/$name
            docker buildx imagetools create --tag "$image:$version" --tag "$image:latest" "$image:$version-x86_64" "$image:$version-aarch64"
          done
