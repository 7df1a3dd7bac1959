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
#include <absl/log/log_entry.h>
#include <absl/log/log_sink.h>
#include <absl/log/log_sink_registry.h>

#include <string>

#include "net/log.h"

namespace firn::rpc {

namespace {

class AbseilSink final : public absl::LogSink {
 public:
  AbseilSink() {
    absl::InitializeLog();
    absl::SetStderrThreshold(absl::LogSeverityAtLeast::kFatal);
    absl::AddLogSink(this);
  }

  void Send(const absl::LogEntry& entry) override {
    if (entry.source_filename().find("google/protobuf/") == absl::string_view::npos) {
      net::Log(entry.log_severity() >= absl::LogSeverity::kError ? net::LogLevel::kWarning
                                                                 : net::LogLevel::kInfo,
               "grpc", {{"what", std::string(entry.text_message())}});
    }
  }
};

}  // namespace

void CaptureLibraryLog() {
  // Never destroyed, because gRPC's threads log until the process ends.
  [[maybe_unused]] static const AbseilSink* const sink = new AbseilSink;
}

}  // namespace firn::rpc

#endif
