// SPDX-License-Identifier: Apache-2.0
//
// Detects requests that a web page sends to another origin. A page can reach any address that the
// browser can, including this server.
#pragma once

#include "rpc/http/http_message.h"

namespace firn::rpc {

// Checks the Origin and Sec-Fetch-Site headers. Non-browser clients send neither.
bool IsFromAnotherOrigin(const HttpRequest& request);

}  // namespace firn::rpc
