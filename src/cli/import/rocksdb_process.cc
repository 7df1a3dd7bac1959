// SPDX-License-Identifier: Apache-2.0
//
// The child replies once to its start, and once to each request. A reply is a series of messages
// that ends with kDone or kFailed, so the child's death is never mistaken for the end of the data.
#include "cli/import/rocksdb_process.h"

#include <unistd.h>

#include <cstdint>
#include <utility>

#include "base/check.h"

namespace firn::cli {
namespace {

// The first byte of a message. The comments name the fields that follow it.
enum class SourceMessage : std::uint8_t {
  // Requests.
  kReadFamily,  // The index of the column family.
  kCheckUnrecordedTtl,
  // Parts of replies.
  kLibrary,  // The name of the loaded library.
  kFamily,   // A SourceFamily.
  kEntries,  // Any number of SourceEntry.
  kDone,
  kFailed,  // An Error.
};

constexpr const char* kSentMalformedMessage = "sent a malformed message";

std::string BeginMessage(SourceMessage type) { return {static_cast<char>(type)}; }

SourceMessage DecodeMessageType(Decoder& message) {
  return static_cast<SourceMessage>(message.Little<std::uint8_t>());
}

std::string EncodeSourceFamily(const SourceFamily& family) {
  std::string message = BeginMessage(SourceMessage::kFamily);
  PutString(message, family.label);
  if (family.keyspace) {
    PutString(message, *family.keyspace);
  }
  return message;
}

SourceFamily DecodeSourceFamily(Decoder& message) {
  SourceFamily family{.label = std::string(message.String())};
  if (!message.done()) {
    family.keyspace = message.String();
  }
  return family;
}

// An expiry of 0 stands for none. DBWithTTL has no times before 2013.
void AppendSourceEntry(std::string& message, const SourceEntry& entry) {
  const std::chrono::sys_seconds expires = entry.expires.value_or(std::chrono::sys_seconds());
  PutString(message, entry.key);
  PutString(message, entry.value);
  PutVarint(message, static_cast<std::uint64_t>(expires.time_since_epoch().count()));
  PutString(message, entry.loss);
}

SourceEntry DecodeSourceEntry(Decoder& message) {
  SourceEntry entry{.key = message.String(), .value = message.String()};
  if (const std::uint64_t expires = message.Varint(); expires != 0) {
    entry.expires = std::chrono::sys_seconds(std::chrono::seconds(expires));
  }
  entry.loss = message.String();
  return entry;
}

// The part that runs in the child.
class RocksDBChild {
 public:
  explicit RocksDBChild(MessageSocket& parent) : parent_(parent) {}

  void Run(const RocksDBProcess::Arguments& arguments, const ImportFlags& flags) {
    if (const Result<void> served = Serve(arguments, flags); !served) {
      std::string message = BeginMessage(SourceMessage::kFailed);
      PutVarint(message, static_cast<std::uint64_t>(served.error().code));
      Send(message + served.error().context);
    }
  }

 private:
  // Returns at the first error, or when the parent closes the socket.
  Result<void> Serve(const RocksDBProcess::Arguments& arguments, const ImportFlags& flags) {
    FIRN_TRY_ASSIGN(RocksDBLibrary api, RocksDBLibrary::Load(arguments.library));
    Send(BeginMessage(SourceMessage::kLibrary) + api.name);
    RocksDBReader reader(std::move(api), arguments.choices.merges_with_builtins);
    FIRN_TRY(reader.Open(arguments.directory, arguments.choices.log_directory));
    RocksDBSource source(reader, arguments.choices, flags);
    FIRN_TRY(source.Prepare());
    for (const SourceFamily& family : source.Families()) {
      Send(EncodeSourceFamily(family));
    }
    Send(BeginMessage(SourceMessage::kDone));
    while (const std::optional<std::string_view> received = parent_.Receive()) {
      Decoder request(*received);
      FIRN_TRY(DecodeMessageType(request) == SourceMessage::kReadFamily
                   ? SendEntries(source, request.Varint())
                   : source.CheckUnrecordedTtl());
      Send(BeginMessage(SourceMessage::kDone));
    }
    return {};
  }

  // Several messages fit into the socket's buffer, so both processes work at the same time.
  Result<void> SendEntries(RocksDBSource& source, std::size_t family) {
    constexpr std::size_t kMessageBytes = std::size_t{64} << 10;
    std::string message = BeginMessage(SourceMessage::kEntries);
    FIRN_TRY(source.ForEach(family, [&](const SourceEntry& entry) -> Result<void> {
      AppendSourceEntry(message, entry);
      if (message.size() >= kMessageBytes) {
        Send(message);
        message.resize(sizeof(SourceMessage));
      }
      return {};
    }));
    Send(message);
    return {};
  }

  // A reply must not continue after a lost message.
  void Send(std::string_view message) {
    if (!parent_.Send(message)) {
      ::_exit(1);
    }
  }

  MessageSocket& parent_;
};

}  // namespace

Result<void> RocksDBProcess::Start(const Arguments& arguments, const ImportFlags& flags) {
  directory_ = arguments.directory;
  FIRN_TRY_ASSIGN(auto ends, MessageSocket::NewPair());
  // Each process closes the other's end, or it would not notice when the other exits.
  const auto run_child = [&] {
    ends.first = MessageSocket();
    RocksDBChild(ends.second).Run(arguments, flags);
  };
  FIRN_TRY_ASSIGN(child_, ChildProcess::Fork(run_child));
  ends.second = MessageSocket();
  socket_ = std::move(ends.first);
  return ReceiveReply(nullptr);
}

Result<void> RocksDBProcess::CheckUnrecordedTtl() {
  return Call(BeginMessage(SourceMessage::kCheckUnrecordedTtl), nullptr);
}

Result<void> RocksDBProcess::ForEach(std::size_t family, const Visitor& visit) {
  std::string request = BeginMessage(SourceMessage::kReadFamily);
  PutVarint(request, family);
  return Call(request, visit);
}

Result<void> RocksDBProcess::Call(std::string_view request, const Visitor& visit) {
  return socket_.Send(request) ? ReceiveReply(visit) : AwaitFailedChild();
}

Result<void> RocksDBProcess::ReceiveReply(const Visitor& visit) {
  while (const std::optional<std::string_view> received = socket_.Receive()) {
    Decoder message(*received);
    switch (DecodeMessageType(message)) {
      case SourceMessage::kLibrary: library_ = message.rest(); break;
      case SourceMessage::kFamily: families_.push_back(DecodeSourceFamily(message)); break;
      case SourceMessage::kEntries: FIRN_TRY(VisitEntries(message, visit)); break;
      case SourceMessage::kDone: return {};
      case SourceMessage::kFailed:
        return Error{static_cast<ErrorCode>(message.Varint()), std::string(message.rest())};
      default: return ChildError(kSentMalformedMessage);
    }
  }
  return AwaitFailedChild();
}

Result<void> RocksDBProcess::VisitEntries(Decoder& message, const Visitor& visit) {
  while (!message.done()) {
    SourceEntry entry = DecodeSourceEntry(message);
    if (!message.ok() || !visit) {
      return ChildError(kSentMalformedMessage);
    }
    if (!entry.loss.empty()) {
      entry.loss = *losses_.emplace(entry.loss).first;
    }
    FIRN_TRY(visit(entry));
  }
  return {};
}

Error RocksDBProcess::AwaitFailedChild() {
  socket_ = MessageSocket();  // If only the socket has failed, this makes the child exit.
  return ChildError(child_.AwaitExit());
}

Error RocksDBProcess::ChildError(const std::string& what_it_did) const {
  return {ErrorCode::kIo, directory_ + ": the process that reads it with " + library_ + " " +
                              what_it_did +
                              ", so nothing was imported. Unless it ran out of memory, name a "
                              "release of RocksDB from 7.8 to 11 with --library"};
}

}  // namespace firn::cli
