/** Fault injection tests that run a cluster in one process with a simulated faulty network and disks. */
package registry.server.faults;
