// SPDX-License-Identifier: Apache-2.0
#include "rpc/library_log.h"

#include <google/protobuf/stubs/common.h>

#if GOOGLE_PROTOBUF_VERSION < 4022000

#include <google/protobuf/stubs/logging.h>

namespace firn::rpc {

void CaptureLibraryLog() { static const google::protobuf::LogSilencer silencer; }

}  // namespace firn::rpc

#else

#include <absl/log/globals.h>
#include <absl/log/initialize.h>

namespace firn::rpc {

void CaptureLibraryLog() {
  [[maybe_unused]] static const bool is_silenced = [] {
    absl::InitializeLog();
    absl::SetStderrThreshold(absl::LogSeverityAtLeast::kFatal);
    return true;
  }();
}

}  // namespace firn::rpc

#endif
