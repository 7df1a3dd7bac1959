// SPDX-License-Identifier: Apache-2.0
#include "server/firn/scan_plan.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "server/firn/request_range.h"
#include "server/firn/wire_fields.h"

namespace firn::server {

namespace {

// Approximate encoding overhead per entry.
constexpr std::size_t kEntryOverhead = 16;

}  // namespace

void ScanPlan::ContinueAfter(const std::string& last_key) {
  if (reverse) {
    upper = std::min(upper, last_key);
  } else {
    lower = std::max(lower, last_key + '\0');  // The immediate successor.
  }
}

std::variant<ScanPlan, RpcError> PlanOf(const v1::ScanRequest& request, const Limits& limits) {
  // A bound may be the successor of the longest key.
  if (auto error = CheckBoundSizes(request, limits.key_bytes_max + 1, "scan")) {
    return *std::move(error);
  }
  const RequestRange range(request.start(), request.end());
  ScanPlan plan;
  plan.lower = range.lower;
  plan.upper = range.upper;
  plan.reverse = request.reverse();
  plan.keys_only = request.keys_only();
  plan.entries_max = request.limit();
  return plan;
}

std::uint64_t QueryHash(const v1::ScanRequest& request) {
  const std::uint64_t flags = (request.reverse() ? 1U : 0U) | (request.keys_only() ? 2U : 0U);
  return Mix64(Mix64(Hash64(request.start()), Hash64(request.end())), flags);
}

std::variant<PageToken, RpcError> TokenOf(const v1::ScanRequest& request, const PageTokenSeal& seal,
                                          NodeId self) {
  PageTokenSeal::Opened opened = seal.Open(request.page_token());
  if (!opened.is_token) {
    return InvalidRequest("malformed page token: pass next_page_token from the previous page");
  }
  if (opened.node != self) {
    return ScanExpired("the page token belongs to node " + std::to_string(opened.node.value) +
                       ", this is node " + std::to_string(self.value) +
                       ": send it to the node that issued it");
  }
  if (!opened.token) {
    return ScanExpired("the page token is invalid or predates a restart of the node");
  }
  if (opened.token->query != QueryHash(request)) {
    return InvalidRequest("the page token belongs to a different scan: only limit may change");
  }
  return *std::move(opened.token);
}

Result<PageEnd> FillPage(const StoreView& view, const ScanPlan& plan, std::size_t bytes_max,
                         std::string& page) {
  std::size_t bytes = 0;
  std::size_t entries = 0;
  std::string_view last_key;  // Points into the page.
  SpanCursor rows = view.Scan(
      Span::Range(kDefaultKeyspace, plan.lower, plan.upper),
      {.reverse = plan.reverse, .mode = plan.keys_only ? ReadMode::kKeysOnly : ReadMode::kValues});
  for (; rows.valid(); rows.Next()) {
    const std::string_view key = rows.key();
    const std::string_view value = rows.value();
    const std::size_t entry_bytes = key.size() + value.size() + kEntryOverhead;
    const bool is_full = (plan.entries_max != 0 && entries >= plan.entries_max) ||
                         (entries > 0 && bytes + entry_bytes > bytes_max);
    if (is_full) {
      return PageEnd{entries, std::string(last_key)};
    }
    const wire::Bytes<v1::KeyValue::kKeyFieldNumber> key_field{key};
    const wire::Bytes<v1::KeyValue::kValueFieldNumber> value_field{value};
    AppendField(page, wire::Nested<v1::ScanResponse::kEntriesFieldNumber>(key_field, value_field));
    last_key = {page.data() + page.size() - value_field.size() - key.size(), key.size()};
    bytes += entry_bytes;
    ++entries;
  }
  FIRN_TRY(rows.status());
  return PageEnd{entries};
}

}  // namespace firn::server
