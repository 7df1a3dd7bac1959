// SPDX-License-Identifier: Apache-2.0
//
// Each input is tried as each response that a Database gets from a cluster.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "client/database/discovery.h"
#include "client/database/responses.h"

namespace {

void CheckRangeResponse(std::string_view input, bool is_reverse) {
  const firn::remote::ReadRequest request{
      .queries = {{.span = {.lower = "b", .upper = "y"}, .is_reverse = is_reverse},
                  {.span = {.keyspace = {"n", 1}, .lower = "k", .is_key = true}}},
      .opens = firn::remote::ReadRequest::Opens::kIfRest};
  const auto read = firn::client::DecodeRead(input, request);
  if (!read) {
    return;
  }
  FIRN_CHECK(read->results.size() == 2 && read->results[1].entries.size() <= 1);
  const auto& [entries, count, bytes, rest] = read->results[0];
  FIRN_CHECK(!rest || (!entries.empty() && !read->snapshot.empty()));
  for (const firn::remote::Entry& entry : entries) {
    FIRN_CHECK(entry.key >= "b" && entry.key < "y");
    FIRN_CHECK(!rest || (is_reverse ? entry.key >= rest->upper.value() : entry.key < rest->lower));
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace client = firn::client;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  CheckRangeResponse(input, false);
  CheckRangeResponse(input, true);
  const auto changes = client::DecodeChanges(input, 1);
  FIRN_CHECK(!changes || changes->revision > changes->changes.size());
  static_cast<void>(client::DecodeOpenedKeyspace(input, "n"));
  const auto token = client::DecodeLogin(input);
  FIRN_CHECK(!token || token->find_first_of("\r\n") == std::string_view::npos);
  if (const auto status = client::DecodeStatus(input)) {
    const client::ClusterUrl url{.endpoints = {"a:1"}};
    FIRN_CHECK(client::RoutesOf(url, "a:1", *status).endpoints.front() == "a:1");
  }
  return 0;
}
