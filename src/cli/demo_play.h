// SPDX-License-Identifier: Apache-2.0
//
// Stop signals for programs that supervise node processes: `firn demo` and the cluster benchmark.
#pragma once

namespace firn::cli {

// Whether SIGINT, SIGTERM or SIGHUP has arrived since the first call, which installs the handlers.
bool StopRequested();

}  // namespace firn::cli
