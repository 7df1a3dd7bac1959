// SPDX-License-Identifier: Apache-2.0
//
// Tells the archive's objects from those that other programs keep in its folders, such as the
// access log `log/2026-12-31-10-00-00`. Every listing passes this filter, so that no foreign object
// is read, counted or deleted (I-A30).
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>
#include <vector>

#include "firn/object_store.h"

namespace firn {

using PageLister =
    std::function<Result<std::vector<ObjectInfo>>(std::string_view after, std::size_t limit)>;

// Like ObjectStore::List. Within the folders of tables, pieces and manifests, it skips all names
// that the format does not define, and they do not count towards `limit`.
Result<std::vector<ObjectInfo>> ListOwnObjects(std::string_view prefix, std::string_view after,
                                               std::size_t limit, const PageLister& list);

}  // namespace firn
