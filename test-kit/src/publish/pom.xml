<?xml version="1.0" encoding="UTF-8"?>
<!-- The published POM. It has no dependencies: the jar contains its JSON parser, and JUnit is optional. -->
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <groupId>${test-kit.groupId}</groupId>
  <artifactId>${project.artifactId}</artifactId>
  <version>${project.version}</version>
  <name>registry test kit</name>
  <description>Runs a Consul-compatible cluster for tests, and kills, freezes, partitions and wipes its agents</description>
  <url>${test-kit.url}</url>

  <licenses>
    <license>
      <name>Apache-2.0</name>
      <url>https://www.apache.org/licenses/LICENSE-2.0</url>
    </license>
    <license>
      <name>GPL-2.0-only WITH Classpath-exception-2.0</name>
      <url>https://openjdk.org/legal/gplv2+ce.html</url>
      <comments>Applies only to the bundled Java runtime. The SBOM in the bundled distribution lists all other components.</comments>
    </license>
  </licenses>

  <developers>
    <developer>
      <name>The registry contributors</name>
      <url>${test-kit.url}</url>
    </developer>
  </developers>

  <scm>
    <connection>scm:git:${test-kit.url}.git</connection>
    <developerConnection>scm:git:${test-kit.url}.git</developerConnection>
    <url>${test-kit.url}</url>
  </scm>
</project>
