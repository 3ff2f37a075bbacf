<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <parent>
    <groupId>registry</groupId>
    <artifactId>registry</artifactId>
    <version>0.9.0</version>
  </parent>

  <artifactId>notification-tests</artifactId>
  <description>A simulation of notifications, which needs both the agent and registry-haproxy in one JVM</description>

  <dependencies>
    <dependency>
      <groupId>registry</groupId>
      <artifactId>registry-agent</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>registry</groupId>
      <artifactId>registry-haproxy</artifactId>
      <version>${project.version}</version>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <skipIfEmpty>true</skipIfEmpty>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
