// SPDX-License-Identifier: Apache-2.0

#include "server/access/credentials.h"

#include "base/text/ascii.h"

namespace firn::server {

std::string TokenFrom(std::string_view token, std::string_view authorization) {
  constexpr std::string_view kBearer = "bearer ";
  const std::string_view given = token.empty() ? authorization : token;
  const bool has_scheme = given.size() > kBearer.size() &&
                          text::EqualsIgnoringCase(given.substr(0, kBearer.size()), kBearer);
  return std::string(has_scheme ? given.substr(kBearer.size()) : given);
}

}  // namespace firn::server
