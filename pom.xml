<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <groupId>registry</groupId>
  <artifactId>registry</artifactId>
  <version>0.9.0-rc.1</version>
  <packaging>pom</packaging>
  <name>registry</name>
  <description>A Consul-compatible service registry on the JVM</description>

  <licenses>
    <license>
      <name>Apache-2.0</name>
      <url>https://www.apache.org/licenses/LICENSE-2.0</url>
    </license>
  </licenses>

  <modules>
    <module>api-spec</module>
    <module>test-support</module>
    <module>registry-common</module>
    <module>registry-rpc</module>
    <module>registry-server</module>
    <module>registry-agent</module>
    <module>registry-cli</module>
    <module>registry-haproxy</module>
    <module>scenario-tests</module>
    <module>it-tests</module>
    <module>test-kit</module>
  </modules>

  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <!-- A fixed timestamp makes the jars reproducible. -->
    <project.build.outputTimestamp>2026-01-01T00:00:00Z</project.build.outputTimestamp>

    <archunit.version>1.5.1</archunit.version>
    <asm.version>9.11.1</asm.version>
    <assertj.version>3.27.7</assertj.version>
    <awaitility.version>4.4.1</awaitility.version>
    <axe-core.version>4.11.3</axe-core.version>
    <commons-compress.version>1.28.0</commons-compress.version>
    <disruptor.version>4.0.0</disruptor.version>
    <dnsjava.version>3.7.1</dnsjava.version>
    <dropwizard-metrics.version>4.2.40</dropwizard-metrics.version>
    <!-- "+" followed by the commit ID. The Makefile sets this property. -->
    <commit/>
    <!-- The default of ui_config.docs_url. The Makefile sets this property from DOCS_URL. -->
    <docs.url/>
    <error-prone.version>2.54.0</error-prone.version>
    <jackson.version>3.3.1</jackson.version>
    <javalin.version>7.3.0</javalin.version>
    <jctools.version>4.0.7</jctools.version>
    <jetty.version>12.1.16</jetty.version>
    <jgroups.version>5.5.9.Final</jgroups.version>
    <jraft.version>1.4.1</jraft.version>
    <json-schema-validator.version>3.0.9</json-schema-validator.version>
    <jspecify.version>1.0.1</jspecify.version>
    <junit.version>6.1.3</junit.version>
    <kotlin.version>2.5.0</kotlin.version>
    <logback.version>1.6.10</logback.version>
    <nullaway.version>0.14.4</nullaway.version>
    <palantir-java-format.version>2.103.0</palantir-java-format.version>
    <pcollections.version>6.0.0</pcollections.version>
    <protobuf.version>4.37.1</protobuf.version>
    <aws-sdk.version>2.61.10</aws-sdk.version>
    <httpcore.version>5.5.1</httpcore.version>
    <msgpack.version>0.9.15</msgpack.version>
    <nimbus-jose-jwt.version>10.11.2</nimbus-jose-jwt.version>
    <re2j.version>1.9</re2j.version>
    <rocksdb.version>11.14.0</rocksdb.version>
    <slf4j.version>2.0.20</slf4j.version>
    <swagger-parser.version>2.1.49</swagger-parser.version>

    <!-- -DskipTests skips all tests. -DskipUnitTests still runs the integration tests. -->
    <skipTests>false</skipTests>
    <skipUnitTests>${skipTests}</skipUnitTests>
    <skipITs>${skipTests}</skipITs>
    <!-- The Makefile changes this property to select the tests of each tier. -->
    <registry.excludedGroups>soak,bench</registry.excludedGroups>
    <registry.reports>${maven.multiModuleProjectDirectory}/target/maven-reports</registry.reports>
    <!-- A module can override this order to start its slowest test classes first, so that the forks finish together. -->
    <surefire.runOrder>alphabetical</surefire.runOrder>
    <registry.home>${maven.multiModuleProjectDirectory}/target/registry</registry.home>
    <!-- Use only the C1 compiler. The tests finish before C2 pays off, and need half the CPU time without it. -->
    <test.compilerLevel>1</test.compilerLevel>
    <!-- The number of JVMs for a module's unit tests. Each JVM loads and compiles the same classes again. A module with
         @Execution(CONCURRENT) classes needs two: with one, JUnit would run those classes alongside unrelated ones. -->
    <test.forks>1</test.forks>
    <!-- The timeout of each test and lifecycle method. A separate thread lets JUnit abandon a method that ignores interrupts. -->
    <test.timeout>10m</test.timeout>
    <test.junit>-Djunit.jupiter.execution.timeout.default=${test.timeout} -Djunit.jupiter.execution.timeout.thread.mode.default=separate_thread -Djunit.jupiter.execution.timeout.mode=disabled_on_debug</test.junit>
    <test.jvm>--enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow -Dcom.google.protobuf.use_unsafe_pre22_gencode=true -XX:+UseSerialGC -XX:TieredStopAtLevel=${test.compilerLevel} -XX:MetaspaceSize=128m -Xmx1g</test.jvm>
    <!-- Error Prone's default checks and NullAway. With -Werror, every warning fails `make lint`. This must be a single argument.
         These checks are off:
           AddressSelection             reports every literal loopback address
           AnnotateFormatMethod         helpers such as ApiException.rejected also accept a message that is not a format string
           ArrayRecordComponent         records carry values and messages as byte[], which avoids copies
           CanonicalDuration            durations keep the unit of the documentation, such as 72 hours
           EnumOrdinal                  wire formats and Consul's file formats number their constants by position
           FloggerArgumentToString      Flogger is not a dependency, and loading this check slows down every compilation
           InlineFormatString           a name makes a long template easier to read
           LongDoubleConversion         metrics are doubles, and need no more than 53 bits
           MixedMutabilityReturnType    reports an early return of List.of(), and recommends Guava
           StaticAssignmentOfThrowable  exceptions that serve as signals are created once
           StringSplitter               recommends Guava, which is not a dependency
           ThreadPriorityCheck          virtual threads are not preempted, so long computations must yield
           UndefinedEquals              collections of pending futures rely on identity -->
    <error-prone>-Xplugin:ErrorProne -XepOpt:NullAway:OnlyNullMarked=true -XepOpt:NullAway:JSpecifyMode=true -Xep:AddressSelection:OFF -Xep:AnnotateFormatMethod:OFF -Xep:ArrayRecordComponent:OFF -Xep:CanonicalDuration:OFF -Xep:EnumOrdinal:OFF -Xep:FloggerArgumentToString:OFF -Xep:InlineFormatString:OFF -Xep:LongDoubleConversion:OFF -Xep:MixedMutabilityReturnType:OFF -Xep:StaticAssignmentOfThrowable:OFF -Xep:StringSplitter:OFF -Xep:ThreadPriorityCheck:OFF -Xep:UndefinedEquals:OFF</error-prone>
  </properties>

  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>tools.jackson</groupId>
        <artifactId>jackson-bom</artifactId>
        <version>${jackson.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>org.eclipse.jetty</groupId>
        <artifactId>jetty-bom</artifactId>
        <version>${jetty.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>org.eclipse.jetty.ee10</groupId>
        <artifactId>jetty-ee10-bom</artifactId>
        <version>${jetty.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>org.junit</groupId>
        <artifactId>junit-bom</artifactId>
        <version>${junit.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>

      <dependency>
        <groupId>registry</groupId>
        <artifactId>api-spec</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>registry</groupId>
        <artifactId>registry-common</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>registry</groupId>
        <artifactId>registry-common</artifactId>
        <version>${project.version}</version>
        <type>test-jar</type>
      </dependency>
      <dependency>
        <groupId>registry</groupId>
        <artifactId>registry-rpc</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>registry</groupId>
        <artifactId>registry-server</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>registry</groupId>
        <artifactId>registry-agent</artifactId>
        <version>${project.version}</version>
      </dependency>
      <dependency>
        <groupId>registry</groupId>
        <artifactId>test-support</artifactId>
        <version>${project.version}</version>
      </dependency>

      <dependency>
        <groupId>org.snakeyaml</groupId>
        <artifactId>snakeyaml-engine</artifactId>
        <version>3.2</version>
      </dependency>
      <dependency>
        <groupId>org.apache.commons</groupId>
        <artifactId>commons-lang3</artifactId>
        <version>3.22.0</version>
      </dependency>
      <!-- JRaft also depends on this library. -->
      <dependency>
        <groupId>commons-io</groupId>
        <artifactId>commons-io</artifactId>
        <version>2.22.0</version>
      </dependency>
      <dependency>
        <groupId>com.alipay.sofa</groupId>
        <artifactId>jraft-core</artifactId>
        <version>${jraft.version}</version>
        <exclusions>
          <!-- These JRaft dependencies are not needed: the project has its own transport and its own RocksDB version. ASM is not excluded, because JRaft's replicator needs it. -->
          <exclusion>
            <groupId>com.alipay.sofa</groupId>
            <artifactId>bolt</artifactId>
          </exclusion>
          <exclusion>
            <groupId>com.alipay.sofa</groupId>
            <artifactId>hessian</artifactId>
          </exclusion>
          <exclusion>
            <groupId>io.netty</groupId>
            <artifactId>*</artifactId>
          </exclusion>
          <exclusion>
            <groupId>com.google.guava</groupId>
            <artifactId>guava</artifactId>
          </exclusion>
          <exclusion>
            <groupId>com.google.code.findbugs</groupId>
            <artifactId>jsr305</artifactId>
          </exclusion>
          <exclusion>
            <groupId>net.java.dev.jna</groupId>
            <artifactId>*</artifactId>
          </exclusion>
          <exclusion>
            <groupId>org.rocksdb</groupId>
            <artifactId>rocksdbjni</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>org.ow2.asm</groupId>
        <artifactId>asm</artifactId>
        <version>${asm.version}</version>
      </dependency>
      <dependency>
        <groupId>org.apache.commons</groupId>
        <artifactId>commons-compress</artifactId>
        <version>${commons-compress.version}</version>
        <exclusions>
          <!-- Commons Compress does not need commons-codec for tar archives. -->
          <exclusion>
            <groupId>commons-codec</groupId>
            <artifactId>commons-codec</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>com.google.protobuf</groupId>
        <artifactId>protobuf-java</artifactId>
        <version>${protobuf.version}</version>
      </dependency>
      <dependency>
        <groupId>io.dropwizard.metrics</groupId>
        <artifactId>metrics-core</artifactId>
        <version>${dropwizard-metrics.version}</version>
      </dependency>
      <dependency>
        <groupId>org.rocksdb</groupId>
        <artifactId>rocksdbjni</artifactId>
        <version>${rocksdb.version}</version>
      </dependency>
      <dependency>
        <groupId>org.pcollections</groupId>
        <artifactId>pcollections</artifactId>
        <version>${pcollections.version}</version>
      </dependency>
      <dependency>
        <groupId>org.jgroups</groupId>
        <artifactId>jgroups</artifactId>
        <version>${jgroups.version}</version>
      </dependency>
      <dependency>
        <groupId>io.javalin</groupId>
        <artifactId>javalin</artifactId>
        <version>${javalin.version}</version>
        <exclusions>
          <exclusion>
            <groupId>org.eclipse.jetty.ee10</groupId>
            <artifactId>jetty-ee10-annotations</artifactId>
          </exclusion>
          <exclusion>
            <groupId>org.eclipse.jetty.ee10.websocket</groupId>
            <artifactId>*</artifactId>
          </exclusion>
        </exclusions>
      </dependency>
      <!-- These two replace JRaft's outdated dependencies. See ADR 7. -->
      <dependency>
        <groupId>com.lmax</groupId>
        <artifactId>disruptor</artifactId>
        <version>${disruptor.version}</version>
      </dependency>
      <dependency>
        <groupId>org.jctools</groupId>
        <artifactId>jctools-core</artifactId>
        <version>${jctools.version}</version>
      </dependency>
      <!-- Javalin's version makes vulnerability scanners report CVE-2026-53914, which affects only Kotlin's build tools. -->
      <dependency>
        <groupId>org.jetbrains.kotlin</groupId>
        <artifactId>kotlin-stdlib</artifactId>
        <version>${kotlin.version}</version>
      </dependency>
      <dependency>
        <groupId>dnsjava</groupId>
        <artifactId>dnsjava</artifactId>
        <version>${dnsjava.version}</version>
      </dependency>
      <dependency>
        <groupId>org.apache.httpcomponents.core5</groupId>
        <artifactId>httpcore5</artifactId>
        <version>${httpcore.version}</version>
      </dependency>
      <dependency>
        <groupId>software.amazon.awssdk</groupId>
        <artifactId>http-auth-aws</artifactId>
        <version>${aws-sdk.version}</version>
      </dependency>
      <dependency>
        <groupId>org.msgpack</groupId>
        <artifactId>msgpack-core</artifactId>
        <version>${msgpack.version}</version>
      </dependency>
      <dependency>
        <groupId>com.nimbusds</groupId>
        <artifactId>nimbus-jose-jwt</artifactId>
        <version>${nimbus-jose-jwt.version}</version>
      </dependency>
      <dependency>
        <groupId>com.google.re2j</groupId>
        <artifactId>re2j</artifactId>
        <version>${re2j.version}</version>
      </dependency>
      <dependency>
        <groupId>org.slf4j</groupId>
        <artifactId>slf4j-api</artifactId>
        <version>${slf4j.version}</version>
      </dependency>
      <dependency>
        <groupId>ch.qos.logback</groupId>
        <artifactId>logback-classic</artifactId>
        <version>${logback.version}</version>
      </dependency>
      <dependency>
        <groupId>org.jspecify</groupId>
        <artifactId>jspecify</artifactId>
        <version>${jspecify.version}</version>
      </dependency>

      <dependency>
        <groupId>org.assertj</groupId>
        <artifactId>assertj-core</artifactId>
        <version>${assertj.version}</version>
      </dependency>
      <dependency>
        <groupId>org.awaitility</groupId>
        <artifactId>awaitility</artifactId>
        <version>${awaitility.version}</version>
      </dependency>
      <dependency>
        <groupId>com.tngtech.archunit</groupId>
        <artifactId>archunit-junit6</artifactId>
        <version>${archunit.version}</version>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency>
      <groupId>org.jspecify</groupId>
      <artifactId>jspecify</artifactId>
    </dependency>
    <!-- Provides @GuardedBy. Only the compiler reads the annotation, so this jar is not shipped. -->
    <dependency>
      <groupId>com.google.errorprone</groupId>
      <artifactId>error_prone_annotations</artifactId>
      <version>${error-prone.version}</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.assertj</groupId>
      <artifactId>assertj-core</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <pluginManagement>
      <plugins>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-clean-plugin</artifactId>
          <version>3.5.0</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-resources-plugin</artifactId>
          <version>3.5.0</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-compiler-plugin</artifactId>
          <version>3.16.0</version>
          <configuration>
            <parameters>true</parameters>
            <proc>none</proc>
          </configuration>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-surefire-plugin</artifactId>
          <version>3.7.0</version>
          <configuration>
            <argLine>${test.jvm} ${test.junit}</argLine>
            <skipTests>${skipUnitTests}</skipTests>
            <forkCount>${test.forks}</forkCount>
            <trimStackTrace>true</trimStackTrace>
            <redirectTestOutputToFile>true</redirectTestOutputToFile>
            <excludedGroups>${registry.excludedGroups}</excludedGroups>
            <reportsDirectory>${registry.reports}/${project.artifactId}</reportsDirectory>
            <failIfNoSpecifiedTests>false</failIfNoSpecifiedTests>
            <!-- Use the same locale as the launcher. -->
            <environmentVariables>
              <LC_ALL>C.UTF-8</LC_ALL>
              <LANGUAGE>en</LANGUAGE>
            </environmentVariables>
            <systemPropertyVariables>
              <!-- The ArchUnit rules need only the names of third-party classes. -->
              <archunit.resolveMissingDependenciesFromClassPath>false</archunit.resolveMissingDependenciesFromClassPath>
            </systemPropertyVariables>
          </configuration>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-failsafe-plugin</artifactId>
          <version>3.7.0</version>
          <configuration>
            <argLine>${test.jvm} ${test.junit}</argLine>
            <redirectTestOutputToFile>true</redirectTestOutputToFile>
            <trimStackTrace>true</trimStackTrace>
            <excludedGroups>${registry.excludedGroups}</excludedGroups>
            <reportsDirectory>${registry.reports}/${project.artifactId}</reportsDirectory>
            <failIfNoSpecifiedTests>false</failIfNoSpecifiedTests>
            <summaryFile>${registry.reports}/${project.artifactId}/failsafe-summary.xml</summaryFile>
            <!-- Debian installs haproxy in a directory that is not on the PATH of ordinary users. -->
            <environmentVariables>
              <PATH>${env.PATH}:/usr/sbin:/sbin</PATH>
            </environmentVariables>
            <systemPropertyVariables>
              <registry.home>${registry.home}</registry.home>
            </systemPropertyVariables>
          </configuration>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-jar-plugin</artifactId>
          <version>3.5.1</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-dependency-plugin</artifactId>
          <version>3.11.0</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId>
          <artifactId>maven-enforcer-plugin</artifactId>
          <version>3.8.0</version>
        </plugin>
        <plugin>
          <groupId>org.cyclonedx</groupId>
          <artifactId>cyclonedx-maven-plugin</artifactId>
          <version>2.9.3</version>
          <configuration>
            <projectType>application</projectType>
            <outputFormat>json</outputFormat>
            <outputName>${project.artifactId}.cdx</outputName>
            <includeTestScope>false</includeTestScope>
            <includeProvidedScope>false</includeProvidedScope>
            <includeSystemScope>false</includeSystemScope>
            <includeBomSerialNumber>false</includeBomSerialNumber>
            <skipNotDeployed>false</skipNotDeployed>
          </configuration>
        </plugin>
        <plugin>
          <groupId>com.diffplug.spotless</groupId>
          <artifactId>spotless-maven-plugin</artifactId>
          <version>3.12.0</version>
          <configuration>
            <java>
              <!-- This step also removes unused imports. -->
              <palantirJavaFormat>
                <version>${palantir-java-format.version}</version>
                <formatJavadoc>true</formatJavadoc>
              </palantirJavaFormat>
            </java>
          </configuration>
        </plugin>
      </plugins>
    </pluginManagement>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-enforcer-plugin</artifactId>
        <executions>
          <execution>
            <id>build-requirements</id>
            <goals>
              <goal>enforce</goal>
            </goals>
            <configuration>
              <rules>
                <requireJavaVersion>
                  <version>[25,)</version>
                  <message>registry is built with JDK 25 or newer: set JAVA_HOME to one, or use make, which looks for it</message>
                </requireJavaVersion>
                <requireMavenVersion>
                  <version>[3.10,)</version>
                  <message>registry is built with Maven 3.10 or newer: install it, or run dev/install/maven.sh and use make</message>
                </requireMavenVersion>
                <dependencyConvergence/>
              </rules>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <!-- The profile for `make lint`. It compiles into a separate directory, so that it never reuses unchecked classes. -->
    <profile>
      <id>lint</id>
      <build>
        <directory>${project.basedir}/target/lint</directory>
        <pluginManagement>
          <plugins>
            <plugin>
              <groupId>org.apache.maven.plugins</groupId>
              <artifactId>maven-compiler-plugin</artifactId>
              <configuration>
                <showWarnings>true</showWarnings>
                <compilerArgs>
                  <!-- Disable the warnings about third-party class files and module settings, and two that report valid code (try, this-escape). -->
                  <arg>-Xlint:all,-processing,-serial,-exports,-classfile,-try,-this-escape,-requires-automatic,-requires-transitive-automatic</arg>
                  <arg>-Xdoclint:syntax,reference,html</arg>
                  <arg>-Werror</arg>
                  <arg>-XDcompilePolicy=simple</arg>
                  <arg>--should-stop=ifError=FLOW</arg>
                  <arg>${error-prone} -Xep:NullAway:ERROR</arg>
                </compilerArgs>
                <annotationProcessorPaths>
                  <path>
                    <groupId>com.google.errorprone</groupId>
                    <artifactId>error_prone_core</artifactId>
                    <version>${error-prone.version}</version>
                  </path>
                  <path>
                    <groupId>com.uber.nullaway</groupId>
                    <artifactId>nullaway</artifactId>
                    <version>${nullaway.version}</version>
                  </path>
                </annotationProcessorPaths>
              </configuration>
              <executions>
                <execution>
                  <id>default-testCompile</id>
                  <configuration>
                    <compilerArgs combine.self="override">
                      <!-- NullAway is off because tests pass null and initialize fields in @BeforeEach. -->
                      <arg>-Xlint:all,-processing,-serial,-exports,-classfile,-try,-this-escape,-requires-automatic,-requires-transitive-automatic</arg>
                      <arg>-Werror</arg>
                      <arg>-XDcompilePolicy=simple</arg>
                      <arg>--should-stop=ifError=FLOW</arg>
                      <arg>${error-prone} -Xep:NullAway:OFF</arg>
                    </compilerArgs>
                  </configuration>
                </execution>
              </executions>
            </plugin>
          </plugins>
        </pluginManagement>
      </build>
    </profile>
    <!-- The profile for `make mutation`. PIT takes its JVM options and excluded tags from Surefire's configuration. -->
    <profile>
      <id>mutation</id>
      <properties>
        <enforcer.skip>true</enforcer.skip>
        <registry.excludedGroups>verify,soak,bench</registry.excludedGroups>
      </properties>
      <build>
        <directory>${project.basedir}/target/mutation</directory>
        <plugins>
          <plugin>
            <groupId>org.pitest</groupId>
            <artifactId>pitest-maven</artifactId>
            <version>1.30.2</version>
            <configuration>
              <!-- The build includes the modules that the selected one depends on. -->
              <failWhenNoMutations>false</failWhenNoMutations>
              <reportsDirectory>${maven.multiModuleProjectDirectory}/target/mutation</reportsDirectory>
              <outputFormats>HTML,XML</outputFormats>
            </configuration>
            <dependencies>
              <dependency>
                <groupId>org.pitest</groupId>
                <artifactId>pitest-junit5-plugin</artifactId>
                <version>1.2.3</version>
              </dependency>
            </dependencies>
          </plugin>
        </plugins>
      </build>
    </profile>
    <!-- The profile for `make unit`. It compiles only one test class, and therefore has its own directory. -->
    <profile>
      <id>unit</id>
      <properties>
        <enforcer.skip>true</enforcer.skip>
        <unit.class>*</unit.class>
        <registry.excludedGroups/>
      </properties>
      <build>
        <!-- ArchUnit recognizes test classes by the path target/test-classes. -->
        <directory>${project.basedir}/target/unit/target</directory>
        <pluginManagement>
          <plugins>
            <plugin>
              <groupId>org.apache.maven.plugins</groupId>
              <artifactId>maven-compiler-plugin</artifactId>
              <executions>
                <execution>
                  <id>default-testCompile</id>
                  <configuration>
                    <!-- Compile only the selected test class. javac also compiles the test helpers that the class uses. -->
                    <testIncludes>
                      <testInclude>**/${unit.class}.java</testInclude>
                      <testInclude>registry/common/task/*Clock.java</testInclude>
                    </testIncludes>
                  </configuration>
                </execution>
              </executions>
            </plugin>
            <plugin>
              <groupId>org.apache.maven.plugins</groupId>
              <artifactId>maven-surefire-plugin</artifactId>
              <configuration>
                <forkCount>1</forkCount>
                <redirectTestOutputToFile>false</redirectTestOutputToFile>
              </configuration>
            </plugin>
          </plugins>
        </pluginManagement>
      </build>
    </profile>
  </profiles>
</project>
