// SPDX-License-Identifier: Apache-2.0
//
// Each input is tried as a cluster's URL, and as the password and the keyspace in one.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "base/text/percent.h"
#include "client/database/cluster_url.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using firn::client::ParseClusterUrl;
  const std::string input(reinterpret_cast<const char*>(data), size);
  const auto url = ParseClusterUrl(input);
  // No message has a "~" of its own, and the seeds' secrets do.
  FIRN_CHECK(url ? !url->endpoints.empty() : !url.error().context.contains('~'));

  const std::string password = input.substr(0, 72);
  const auto encoded =
      ParseClusterUrl("firn://ann:" + firn::text::PercentEncodeUrl(password) + "@db");
  FIRN_CHECK(encoded->password == password);
  // Only a password that spells out a token's parameter can pass for a host.
  const auto raw = ParseClusterUrl("firn://ann:" + password + "@db");
  FIRN_CHECK(!raw || !raw->token.empty() || raw->endpoints == encoded->endpoints);

  if (!password.empty()) {
    const std::string name = firn::text::PercentEncodeUrl(password);
    FIRN_CHECK(ParseClusterUrl("firn://db/" + name)->keyspace == password);
  }
  return 0;
}
