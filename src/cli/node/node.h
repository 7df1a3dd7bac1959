// SPDX-License-Identifier: Apache-2.0
//
// The message dispatcher and data directory of `firn node` (docs/protocol/node.md). Node turns a
// request line into a reply line. It deals with the envelope, message ids, errors and `init`, and
// leaves all other message types to handlers.
//
//   Node node;
//   node.On("echo", [](const Request& request) -> Result<Reply> {
//     FIRN_TRY_ASSIGN(const std::string_view text, request.Text("text"));
//     return Reply{{"text", text}};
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

#include "cli/node/json_message.h"
#include "cli/node/plain_log.h"
#include "db/engine.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn::node {

class Node {
 public:
  // Returns the reply's fields. On error, the client gets its text and the code from ReplyCodeOf.
  using Handler = std::function<Result<Reply>(const Request& request)>;

  // Registers the handler for a new message type. Such messages are rejected before `init`.
  void On(std::string type, Handler handler);

  // Appends the reply and a newline to `out`. If no reply is possible, appends nothing and returns
  // kInvalidArgument.
  Result<void> Answer(std::string_view line, std::string& out);

 private:
  Result<Reply> Dispatch(const JsonMessage& message);
  Result<Reply> Initialise(const Request& request);

  std::map<std::string, Handler, std::less<>> handlers_;
  std::string id_;  // Empty before `init`.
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

// --- Handlers.
//
// Handlers for the messages of docs/protocol/node.md. The figures in replies come from the engine;
// handlers only relay them. The engine and the log must outlive the node.

// The LSM shape that the protocol reports: 4 MiB memtables, level 0 compacted at four tables or 40
// MiB, and each level ten times larger than the one above.
Options NodeOptions();

inline constexpr std::size_t kScanReplyBytesMax = std::size_t{256} << 20;

void AddHandlers(Node& node, Engine& engine, PlainLog& log,
                 std::size_t scan_reply_bytes_max = kScanReplyBytesMax);

}  // namespace firn::node
