// SPDX-License-Identifier: Apache-2.0
#include "cli/store/plaintext_output.h"

#include <functional>
#include <utility>

#include "base/archive_key_trailer.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "client/http2/http2_transport.h"
#include "env/posix_file_system.h"

namespace firn::cli {
namespace {

bool EnvironmentHasArchiveKey() {
  std::string path;
  DefaultFromEnvironment("FIRN_ARCHIVE_KEY_FILE", path);
  return !path.empty();
}

}  // namespace

bool DirectoryHasArchiveKey(const std::string& directory) {
  FileSystem& files = *PosixFileSystem();
  const bool belongs_to_node = !RejectNodeDirectory(directory);
  return NeedsPlaintextWarning(files, directory) ||
         (belongs_to_node &&
          NeedsPlaintextWarning(files, ResolvePath(directory).parent_path().string()));
}

SendFunction ReturningTrailer(const char* name, SendFunction send) {
  return [name, send = std::move(send)](client::OutgoingRequest outgoing,
                                        std::function<void(client::Attempt)> done) {
    send(std::move(outgoing), [name, done = std::move(done)](client::Attempt attempt) {
      attempt.response = client::TrailerOf(attempt.trailers, name);
      done(std::move(attempt));
    });
  };
}

client::Reply<bool> NodeHasArchiveKey(const ClientContext& context) {
  client::RetryLoop calls(context.client_options,
                          client::MakeHttp2Dependencies(context.client_options));
  return NodeHasArchiveKey(calls, "/firn.v1.ClusterService/GetStatus", context.options);
}

client::Reply<bool> NodeHasArchiveKey(client::RetryLoop& calls, const char* status_path,
                                      client::CallOptions options) {
  const auto send = [&calls](client::OutgoingRequest outgoing,
                             std::function<void(client::Attempt)> done) {
    calls.transport().Send(std::move(outgoing), std::move(done));
  };
  const auto answer =
      calls.Await({.method = {.path = status_path},
                   .encode = [](const client::RequestTag&) { return std::string(); },
                   .options = std::move(options),
                   .send = ReturningTrailer(kArchiveKeyTrailer, send)});
  // Firn tells every user its status, so a server that denies it is etcd, which has no key.
  if (!answer && answer.error().cause != rpc::Cause::kPermissionDenied) {
    return answer.error();
  }
  return answer && !answer->response.empty();
}

void PrintWarning(const std::string& command, const std::string& warning) {
  const ClientContext context{.command = command, .streams = {}};
  context.Warn("warning: " + warning);
}

std::optional<std::string> PlaintextFile::Warning() const {
  const std::string name = path == "-" ? "the output" : path;
  if (source_has_key && *source_has_key) {
    return PlaintextWarning(name, kPlaintextFileAdvice);
  }
  if (has_key_flag || EnvironmentHasArchiveKey()) {
    return name +
           " is not encrypted, although a key was given: " + std::string(kPlaintextFileAdvice);
  }
  if (!source_has_key) {
    return name +
           " is not encrypted, and the node did not say whether its data has an archive key: " +
           source_has_key.error().context;
  }
  return std::nullopt;
}

}  // namespace firn::cli
