// SPDX-License-Identifier: Apache-2.0
//
// Accepts addresses as people type or paste them: with a scheme and a trailing slash
// ("http://db1:7101/"), or surrounded by whitespace or quotes.
#pragma once

#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::client {

// Returns "host:port", with an IPv6 host in brackets, or a Unix socket as gRPC writes it. Fails
// with kInvalidArgument if the text is malformed, or if its scheme requires TLS and `has_tls` is
// false.
Result<std::string> ReadEndpoint(std::string_view text, bool has_tls);

}  // namespace firn::client
