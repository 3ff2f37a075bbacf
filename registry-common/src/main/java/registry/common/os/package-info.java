/** What Java offers only with much code: files that survive a power cut, signals, digests. */
@org.jspecify.annotations.NullMarked
package registry.common.os;
