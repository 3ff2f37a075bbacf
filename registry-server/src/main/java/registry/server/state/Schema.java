package registry.server.state;

import java.util.List;

/**
 * The replicated data that this build understands.
 *
 * @param tables all declared tables
 * @param featureLevel the highest supported {@linkplain FeatureLevels feature level}
 */
public record Schema(List<TableDef<?>> tables, int featureLevel) {}
