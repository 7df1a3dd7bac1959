// SPDX-License-Identifier: Apache-2.0
//
// Plans a scan from its request, then reads it page by page. Scans never return reserved keys.
// Reads may block on disk I/O. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "firn/v1/kv.pb.h"
#include "replica/state/store_view.h"
#include "server/config/limits.h"
#include "server/firn/page_token.h"
#include "server/member/rpc_error.h"

namespace firn::server {

// A validated scan request. [lower, upper) contains no reserved key.
struct ScanPlan {
  std::string lower{};
  std::string upper{};  // Never empty.
  bool reverse = false;
  bool keys_only = false;
  std::size_t entries_max = 0;  // Per page; 0 means as many as fit.

  bool is_empty() const { return lower >= upper; }
  // Narrows the range to resume after the previous page.
  void ContinueAfter(const std::string& last_key);
};

std::variant<ScanPlan, RpcError> PlanOf(const v1::ScanRequest& request, const Limits& limits);
// Equal for requests that can share a page token.
std::uint64_t QueryHash(const v1::ScanRequest& request);
// Returns the request's page token if this run of this node issued it for the same query.
std::variant<PageToken, RpcError> TokenOf(const v1::ScanRequest& request, const PageTokenSeal& seal,
                                          NodeId self);

struct PageEnd {
  std::size_t entries = 0;
  std::optional<std::string> last_key{};  // Set if more entries remain.
};

// Encodes entries of a v1::ScanResponse into `page` until a limit is reached. May fail with
// kCorruption or kIo.
Result<PageEnd> FillPage(const StoreView& view, const ScanPlan& plan, std::size_t bytes_max,
                         std::string& page);

}  // namespace firn::server
