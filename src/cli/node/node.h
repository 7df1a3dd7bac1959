// SPDX-License-Identifier: Apache-2.0
//
// The message dispatcher and data directory of `firn node` (docs/protocol/node.md). Node turns a
// request line into a reply line. It deals with the envelope, message ids, errors and `init`, and
// leaves all other message types to handlers.
//
//   Node node;
//   node.On("echo", [](const Request& request, JsonWriter& reply) -> Result<void> {
//     FIRN_TRY_ASSIGN(const std::string_view text, request.Text("text"));
//     reply.Text("text", text);
//     return {};
//   });
//   node.Answer(line, out);
//
// Node does no I/O itself, and blocks only in its handlers. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/json_writer.h"
#include "cli/node/json_message.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn::node {

class Node {
 public:
  // Writes the reply's fields. On error, partial output is discarded, and the client gets the error
  // text with the code from ReplyCodeOf.
  using Handler = std::function<Result<void>(const Request& request, JsonWriter& reply)>;

  // Registers the handler for a new message type. Such messages are rejected before `init`.
  void On(std::string type, Handler handler);

  // Appends the reply and a newline to `out`. If no reply is possible, appends nothing and returns
  // kInvalidArgument.
  Result<void> Answer(std::string_view line, std::string& out);

  // Empty before `init`.
  const std::string& id() const { return id_; }

 private:
  struct Failure {
    ReplyCode code;
    std::string text;
  };

  Result<void> Initialise(const Request& request);
  void Act(const JsonMessage& message, std::string& out);
  void Refuse(const JsonMessage& message, const Failure& failure, std::string& out);
  JsonWriter BeginReply(const JsonMessage& message, std::string& out) const;
  void EndReply(JsonWriter& reply, std::string& out);

  std::map<std::string, Handler, std::less<>> handlers_;
  std::string id_;
  std::uint64_t next_message_id_ = 0;
};

// --- Data directory.
//
// Either a named directory, which is kept, or a temporary one under $TMPDIR, which is removed with
// its files on destruction. Not thread-safe.

class DataDirectory {
 public:
  static DataDirectory Named(std::string path) { return DataDirectory(std::move(path), nullptr); }
  // Returns kIo if it cannot be created.
  static Result<DataDirectory> Temporary(std::shared_ptr<FileSystem> files);

  DataDirectory(DataDirectory&&) noexcept = default;
  ~DataDirectory();

  const std::string& path() const { return path_; }

  // Removes the directory if it is temporary. It must no longer be in use. Stops at the first
  // error.
  Result<void> Remove();

 private:
  DataDirectory(std::string path, std::shared_ptr<FileSystem> files)
      : path_(std::move(path)), files_(std::move(files)) {}

  std::string path_;
  std::shared_ptr<FileSystem> files_;  // Null for a named directory.
};

}  // namespace firn::node
