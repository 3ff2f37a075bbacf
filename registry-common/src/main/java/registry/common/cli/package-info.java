/**
 * Command-line parsing with the rules of Go's flag package, and the generation of help texts, manual pages and the
 * Markdown command reference.
 */
@NullMarked
package registry.common.cli;

import org.jspecify.annotations.NullMarked;
