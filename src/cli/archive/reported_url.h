// SPDX-License-Identifier: Apache-2.0
//
// A node reports the URL of its archive, but a command reads it with the user's credentials.
#pragma once

#include <string>

#include "archive/s3/profile.h"
#include "firn/result.h"

namespace firn::cli {

// kInvalidArgument if the URL selects another profile than the user has, or could send a session
// token to an endpoint that the user has not configured. Permanent keys only sign, for one host.
// Makes no request.
Result<void> CheckReportedUrl(const std::string& url, const s3::Environment& environment);

}  // namespace firn::cli
