#pragma once

// The table property with the least suffix of all its keys. A key's suffix is what follows its prefix, and does not count
// if it is empty. Earlier releases did not write this.
inline constexpr const char* kLeastSuffix = "kvcluster.least_suffix";
