<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <parent>
    <groupId>registry</groupId>
    <artifactId>registry</artifactId>
    <version>0.9.0-rc.1</version>
  </parent>

  <artifactId>registry-native</artifactId>
  <description>The entry point and the metadata of the native executable</description>

  <dependencies>
    <dependency>
      <groupId>registry</groupId>
      <artifactId>registry-cli</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>registry</groupId>
      <artifactId>registry-haproxy</artifactId>
      <version>${project.version}</version>
    </dependency>
    <!-- Only the compiler needs this jar. native-image provides the classes. -->
    <dependency>
      <groupId>org.graalvm.sdk</groupId>
      <artifactId>nativeimage</artifactId>
      <version>${graalvm.version}</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>

  <build>
    <finalName>${project.artifactId}</finalName>
  </build>
</project>
