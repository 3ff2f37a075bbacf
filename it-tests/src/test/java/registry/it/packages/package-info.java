/** Tests of the build scripts, and of the scripts and unit files in the packages and container images. */
@NullMarked
package registry.it.packages;

import org.jspecify.annotations.NullMarked;
