// SPDX-License-Identifier: Apache-2.0
//
// Adds in a cluster that may still have a member of release 0.6.0. The log can then hold only
// unchecked adds, which take any value but a bare integer for 0, and wrap around. So the member
// that has the call checks the adds against its own store first. A write that reaches the log
// between that check and the add goes unnoticed.
#pragma once

#include <optional>

#include "replica/replica.h"
#include "server/firn/write_validation.h"

namespace firn::server {

// Rewrites a commit or a list of commits for such a cluster. Returns the refusal of a commit that
// asks for a sum, or whose add would destroy a value. A list leaves such commits out, and those
// with cold values too. Call it after Replica::Read. It may wait for the disk or the archive.
std::optional<RpcError> MakeAddsUnchecked(ValidatedWrite& write, const Replica& replica);

}  // namespace firn::server
