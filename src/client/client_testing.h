// SPDX-License-Identifier: Apache-2.0
//
// One read and one write of KVService, for tests of the retries.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/client.h"

namespace firn::client {

inline Reply<std::optional<std::string>> GetValue(Client& client, const std::string& key) {
  v1::GetRequest request;
  request.set_key(key);
  FIRN_TRY_ASSIGN(const v1::GetResponse response, client.Call(request));
  return response.found() ? std::optional(response.value()) : std::nullopt;
}

// Returns the write's revision.
inline Reply<std::uint64_t> PutValue(Client& client, const std::string& key,
                                     const std::string& value) {
  v1::PutRequest request;
  request.set_key(key);
  request.set_value(value);
  FIRN_TRY_ASSIGN(const v1::PutResponse response, client.Call(request));
  return response.revision();
}

}  // namespace firn::client
