// SPDX-License-Identifier: Apache-2.0
//
// The URLs of firn/s3.h. Errors never quote a URL, because a mistaken one may hold a secret.
#pragma once

#include <string>
#include <string_view>
#include <variant>

#include "archive/s3/text.h"
#include "firn/result.h"

namespace firn::s3 {

struct BucketUrl {
  std::string bucket{};
  std::string prefix{};  // Empty, or ends with a slash.
  StringMap parameters{};

  std::string Describe() const;  // "s3://bucket/prefix"
};

using StoreUrl = std::variant<BucketUrl, std::string>;  // The string is a directory.

Result<StoreUrl> ParseStoreUrl(std::string_view url);

// Returns the endpoint with its scheme in lower case and without a final slash.
Result<std::string> CheckedEndpoint(std::string_view service, std::string endpoint);

// The host of an HTTP URL, in lower case. Empty if the URL is malformed or has credentials.
std::string HostOf(std::string_view url);
bool IsLoopbackHost(const std::string& host);

}  // namespace firn::s3
