// SPDX-License-Identifier: Apache-2.0
//
// Finds the key that a request's load counts for. Goes by the names of fields, so a new method of
// either API needs no code here.
#pragma once

#include <google/protobuf/message.h>

#include <string>

namespace firn::server {

struct RequestKey {
  std::string keyspace{};  // Empty for the default one.
  std::string key{};
};

// Returns the key or the start of the range, up to LoadSampler::kNameBytesMax, or "" if there is
// none. Draws one element of a batch or transaction at random.
RequestKey KeyOfRequest(const google::protobuf::Message& request);

}  // namespace firn::server
