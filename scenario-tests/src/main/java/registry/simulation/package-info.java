/** The notification simulation. Its classes are in this module's test sources. */
package registry.simulation;
