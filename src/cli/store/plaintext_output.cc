// SPDX-License-Identifier: Apache-2.0
#include "cli/store/plaintext_output.h"

#include <chrono>
#include <functional>
#include <utility>

#include "base/archive_key_trailer.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "client/http2/http2_transport.h"
#include "env/posix_file_system.h"

namespace firn::cli {

bool DirectoryHasArchiveKey(const std::string& directory) {
  FileSystem& files = *PosixFileSystem();
  const bool belongs_to_node = !RejectNodeDirectory(directory);
  return NeedsPlaintextWarning(files, directory) ||
         (belongs_to_node &&
          NeedsPlaintextWarning(files, ResolvePath(directory).parent_path().string()));
}

bool NodeHasArchiveKey(const ClientContext& context) {
  client::RetryLoop calls(context.client_options,
                          client::MakeHttp2Dependencies(context.client_options));
  return NodeHasArchiveKey(calls, "/firn.v1.ClusterService/GetStatus", context.options);
}

bool NodeHasArchiveKey(client::RetryLoop& calls, const char* status_path,
                       client::CallOptions options) {
  options.timeout = std::chrono::seconds(5);  // That of an export is an hour.
  // The value of the trailer replaces the response, which is not needed.
  const auto send = [&calls](client::OutgoingRequest outgoing,
                             std::function<void(client::Attempt)> done) {
    calls.transport().Send(std::move(outgoing), [done = std::move(done)](client::Attempt attempt) {
      attempt.response = client::TrailerOf(attempt.trailers, kArchiveKeyTrailer);
      done(std::move(attempt));
    });
  };
  const auto answer =
      calls.Await({.method = {.path = status_path},
                   .encode = [](const client::RequestTag&) { return std::string(); },
                   .options = std::move(options),
                   .send = send});
  return answer && !answer->response.empty();
}

bool EnvironmentHasArchiveKey() {
  std::string path;
  DefaultFromEnvironment("FIRN_ARCHIVE_KEY_FILE", path);
  return !path.empty();
}

void WarnOfPlaintext(const std::string& command, const std::string& output, std::string_view advice,
                     std::FILE* err) {
  const ClientContext context{.command = command, .streams = {.err = err}};
  context.Warn("warning: " + PlaintextWarning(output == "-" ? "the output" : output, advice));
}

}  // namespace firn::cli
