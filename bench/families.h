// SPDX-License-Identifier: Apache-2.0
//
// The list of all families. The default-options families run Firn as it comes, beside a tuned
// RocksDB, on data of their own. To add one, write its rows with a Testbed and list it here.
#pragma once

#include <vector>

#include "workloads.h"

namespace firn::bench {

Family BlobFamily();
Family JsonFamily(Compression compression);
Family FlushFamily();
Family ColdKeyspaceFamily();

// Returns the equal-settings families of workloads.h, followed by those above.
const std::vector<Family>& Families();

}  // namespace firn::bench
