// SPDX-License-Identifier: Apache-2.0
#include "rpc/library_log.h"

#include <google/protobuf/stubs/common.h>

#include <atomic>
#include <cstdint>
#include <string>

#include "base/hash.h"
#include "net/log.h"

namespace firn::rpc {

void LogGrpcMessage(std::string_view text, bool is_error) {
  // gRPC puts these around each TLS alert. They read like damaged data.
  if (text == "Corruption detected." || text == "Decryption error: TSI_DATA_CORRUPTED") {
    return;
  }
  static std::atomic<std::uint64_t> last;
  if (const std::uint64_t hash = Hash64(text); last.exchange(hash) != hash) {
    net::Log(is_error ? net::LogLevel::kWarning : net::LogLevel::kInfo, "grpc",
             {{"what", std::string(text)}});
  }
}

}  // namespace firn::rpc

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
      LogGrpcMessage(std::string(entry.text_message()),
                     entry.log_severity() >= absl::LogSeverity::kError);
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
