// SPDX-License-Identifier: Apache-2.0
#pragma once

namespace firn {

// A node whose data has an archive key ends backups, and the status calls of both APIs, with this
// trailer. It is not a field, because Firn cannot add one to etcd's messages.
inline constexpr const char* kArchiveKeyTrailer = "firn-has-archive-key";

}  // namespace firn
