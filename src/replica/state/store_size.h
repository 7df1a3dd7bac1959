// SPDX-License-Identifier: Apache-2.0
//
// The disk space of a store as the etcd API sees it (docs/reference/etcd-api.md).
#pragma once

#include "db/engine.h"

namespace firn {

// etcd's dbSize and dbSizeInUse. Reads no file.
StoreSize StoreSizeOf(const Engine& engine);

// Drops all compacted revisions that no running request reads. Blocks until done, while reads and
// writes continue. kNoSpace, kIo, kReadOnly, kClosed.
Result<void> Defragment(Engine& engine);

}  // namespace firn
