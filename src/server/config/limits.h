// SPDX-License-Identifier: Apache-2.0
//
// Resource limits per request, connection and server (docs/reference/limits.md). Each is checked
// before the memory or work is spent.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "firn/limits.h"
#include "rpc/field_count.h"

namespace firn::server {

struct Limits {
  std::size_t key_bytes_max = kKeyBytesMax;
  std::size_t value_bytes_max = std::size_t{16} << 20;
  // For the keys, queries and snapshots in a request. `batch-operations-max` sets both.
  std::size_t batch_operations_max = 10'000;
  std::size_t write_operations_max = 0;  // For a batch or commit. 0: not set.
  std::size_t batch_bytes_max = std::size_t{16} << 20;
  // Limits of the etcd API, with etcd's defaults.
  std::size_t etcd_request_bytes_max = 3 * (std::size_t{512} << 10);
  std::size_t etcd_quota_bytes = 0;                   // 0: none.
  int etcd_operations_max = 128;                      // Per transaction.
  std::size_t page_bytes_max = std::size_t{1} << 20;  // A larger entry gets its own page.
  std::size_t metadata_bytes_max = std::size_t{8} << 10;
  std::size_t address_bytes_max = 255;
  std::size_t request_memory_bytes = std::size_t{512} << 20;  // For all gRPC calls in progress.
  int streams_max = 1'024;                                    // Calls in flight per connection.
  int connections_max = 1'000;                                // Client connections.
  int connections_per_client_max = 0;                         // Per address; 0: 90% of the total.
  std::size_t scans_max = 256;                                // Open scans, paged and streamed.
  std::size_t maintenance_max = 16;                           // Queued flushes and compactions.
  std::chrono::milliseconds scan_idle_max{60'000};     // Time to request or read the next page.
  std::size_t backups_max = 4;                         // Concurrent backups.
  std::chrono::milliseconds backup_idle_max{600'000};  // Time to read the next part.
  std::chrono::milliseconds handshake_max{5'000};      // From a connection to its first request.

  // Large enough for any request within the limits above.
  std::size_t MessageBytesMax() const {
    constexpr std::size_t kFraming = std::size_t{512} << 10;
    const std::size_t single = value_bytes_max + key_bytes_max;
    // A condition and an update carry a value each.
    return 2 * (single > batch_bytes_max ? single : batch_bytes_max) + kFraming;
  }
  // The bytes and the parsed fields of the largest request each take at most a quarter of the
  // budget, so that both fit into a connection's half.
  std::size_t RequestBudgetBytes() const {
    constexpr std::size_t kBatchOperationFields = 4;
    constexpr std::size_t kTxnOperationFields = 32;  // A comparison, and one in each branch.
    const std::size_t fields =
        std::min(rpc::kRequestFieldsMax,
                 std::max(kBatchOperationFields * (batch_operations_max + 1),
                          kTxnOperationFields * static_cast<std::size_t>(etcd_operations_max)));
    return std::max({request_memory_bytes, 4 * MessageBytesMax(), 4 * etcd_request_bytes_max,
                     4 * fields * rpc::kParsedFieldBytes});
  }
};

}  // namespace firn::server
