<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <parent>
    <groupId>registry</groupId>
    <artifactId>registry</artifactId>
    <version>0.9.0-rc.1</version>
  </parent>

  <artifactId>consul-data</artifactId>
  <description>Import of Consul snapshots and data directories, and export to Consul snapshots</description>

  <dependencies>
    <dependency>
      <groupId>registry</groupId>
      <artifactId>api-spec</artifactId>
    </dependency>
    <dependency>
      <groupId>registry</groupId>
      <artifactId>registry-common</artifactId>
    </dependency>
    <dependency>
      <groupId>registry</groupId>
      <artifactId>registry-rpc</artifactId>
    </dependency>
    <dependency>
      <groupId>registry</groupId>
      <artifactId>registry-server</artifactId>
    </dependency>
    <dependency>
      <groupId>org.msgpack</groupId>
      <artifactId>msgpack-core</artifactId>
    </dependency>
    <dependency>
      <groupId>org.apache.commons</groupId>
      <artifactId>commons-compress</artifactId>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-api</artifactId>
    </dependency>
    <dependency>
      <groupId>registry</groupId>
      <artifactId>test-support</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>ch.qos.logback</groupId>
      <artifactId>logback-classic</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-compiler-plugin</artifactId>
        <executions>
          <execution>
            <id>default-testCompile</id>
            <configuration>
              <!-- Reuse the test server from registry-server's test sources. -->
              <compileSourceRoots>
                <compileSourceRoot>${project.basedir}/src/test/java</compileSourceRoot>
                <compileSourceRoot>${project.basedir}/../registry-server/src/test/java</compileSourceRoot>
              </compileSourceRoots>
              <testIncludes>
                <testInclude>registry/consul/*.java</testInclude>
                <testInclude>registry/server/TestServer.java</testInclude>
              </testIncludes>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
