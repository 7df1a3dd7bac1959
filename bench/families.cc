// SPDX-License-Identifier: Apache-2.0
#include "families.h"

#include <iterator>

namespace firn::bench {

const std::vector<Family>& Families() {
  static const std::vector<Family> families = [] {
    std::vector<Family> all(std::begin(kEqualSettingsFamilies), std::end(kEqualSettingsFamilies));
    all.insert(all.end(),
               {BlobFamily(), JsonFamily(Compression::kLz4), JsonFamily(Compression::kZstd),
                FlushFamily(), ColdKeyspaceFamily(), CeilingFamily(),
                SlowedFamily(Slowdown::kCompression), SlowedFamily(Slowdown::kDisk),
                WritersFamily(), ColdReadFamily(), TailFamily(), SteadyFamily()});
    return all;
  }();
  return families;
}

}  // namespace firn::bench
