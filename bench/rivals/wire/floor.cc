// SPDX-License-Identifier: Apache-2.0
//
// The floor is a server that does only the round trips and syncs that Firn's guarantees require. It
// has one thread, an array as its store, and no checksums, recovery or failover. Only one program
// of this benchmark can use it at a time.
//
// The requests that arrive together form a group. The leader sends its writes to the followers,
// syncs them, and answers once a majority has synced. A group of reads waits for a majority too,
// unless the role is `leaseholder`.
#include <poll.h>

#include <iostream>

#include "rivals/record_model.h"
#include "rivals/wire/resp.h"
#include "rivals/wire/socket.h"

namespace firn::bench {
namespace {

// A ring of blocks that were written before, so that a sync changes no metadata.
class FloorLog {
 public:
  explicit FloorLog(const std::string& path)
      : file_(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL, posix::kFileMode)) {
    Require(file_.valid(), "cannot create " + path);
    ::fcntl(file_.get(), F_SETFL, O_DIRECT);  // Writes stay buffered where this is unsupported.
    Sync(std::string(kLogBytes, '\0'));
  }

  void Sync(std::string_view bytes) {
    Expect(bytes.size() <= kLogBytes, "a group of writes exceeds the log");
    std::memcpy(buffer_->bytes, bytes.data(), bytes.size());
    const std::size_t size = (bytes.size() + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
    offset_ = offset_ + size > kLogBytes ? 0 : offset_;
    const ssize_t written =
        ::pwrite(file_.get(), buffer_->bytes, size, static_cast<off_t>(offset_));
    Expect(std::cmp_equal(written, size) && ::fdatasync(file_.get()) == 0, "cannot sync the log");
    offset_ += size;
  }

 private:
  static constexpr std::size_t kBlockBytes = 4096;
  static constexpr std::size_t kLogBytes = 16 << 20;
  struct alignas(kBlockBytes) Buffer {
    char bytes[kLogBytes];
  };

  const posix::Descriptor file_;
  const std::unique_ptr<Buffer> buffer_ = std::make_unique<Buffer>();
  std::size_t offset_ = 0;
};

// Acknowledges each group with one byte.
void Follow(Socket leader, FloorLog& log) {
  for (std::string writes; leader.Receive(); writes.clear()) {
    std::string_view rest = leader.input;
    while (const auto group = resp::TakeItem(rest)) {
      writes += group->text;
      leader.output += '+';
    }
    if (!writes.empty()) {
      log.Sync(writes);
    }
    leader.KeepInput(rest);
    leader.Flush();
  }
}

class FloorLeader {
 public:
  FloorLeader(FloorLog& log, std::span<const std::string> follower_ports, bool confirms_reads)
      : log_(log), confirms_reads_(confirms_reads), unacknowledged_(follower_ports.size()) {
    for (const std::string& port : follower_ports) {
      followers_.push_back(Socket::Connect(static_cast<std::uint16_t>(std::stoul(port))));
      polled_.push_back({followers_.back().descriptor(), POLLIN, 0});
    }
  }

  [[noreturn]] void Serve(const Socket& listener) {
    SocketPoller poller;
    poller.Watch(listener.descriptor(), 0);
    std::vector<std::unique_ptr<Socket>> clients(1);  // By tag.
    for (std::vector<Socket*> group;; group.clear()) {
      for (const epoll_event& event : poller.Wait(-1)) {
        if (const std::size_t tag = event.data.u64; tag == 0) {
          clients.push_back(std::make_unique<Socket>(listener.Accept()));
          poller.Watch(clients.back()->descriptor(), clients.size() - 1);
        } else if (clients[tag]->Receive()) {
          ExecuteInput(*group.emplace_back(clients[tag].get()));
        } else {
          clients[tag].reset();
        }
      }
      if (confirms_reads_ || !writes_.empty()) {
        Replicate();
      }
      std::ranges::for_each(group, &Socket::Flush);
    }
  }

 private:
  void ExecuteInput(Socket& client) {
    std::string_view unexecuted = client.input;
    for (std::string_view rest = unexecuted; TakeCommand(rest); unexecuted = rest) {
      words_.at(0).ends_with("SET") ? ExecuteWrite(client.output) : ExecuteRead(client.output);
    }
    client.KeepInput(unexecuted);
  }

  // Fills `words_`. Returns false if the command is incomplete.
  bool TakeCommand(std::string_view& bytes) {
    auto item = resp::TakeItem(bytes);
    words_.resize(item ? resp::ParseNumber(item->text) : 0);
    for (std::size_t i = 0; item && i < words_.size(); ++i) {
      item = resp::TakeItem(bytes);
      words_[i] = item ? item->text : "";
    }
    return item.has_value();
  }

  void ExecuteWrite(std::string& reply) {
    for (std::size_t i = 1; i + 1 < words_.size(); i += 2) {
      words_[i + 1].copy(ValueOf(words_[i]), RecordModel::kValueBytes);
      writes_.append(words_[i]).append(words_[i + 1]);
    }
    reply += "+OK\r\n";
  }

  void ExecuteRead(std::string& reply) {
    if (words_[0] == "MGET") {
      resp::AppendHeader(reply, resp::kArray, words_.size() - 1);
    }
    for (const std::string_view key : std::span(words_).subspan(1)) {
      resp::AppendString(reply, {ValueOf(key), RecordModel::kValueBytes});
    }
  }

  char* ValueOf(std::string_view key) {
    const std::size_t record = resp::ParseNumber(key.substr(1));
    values_.resize(std::max(values_.size(), record + 1));
    return values_.at(record).data();
  }

  void Replicate() {
    for (std::size_t i = 0; i < followers_.size(); ++i) {
      resp::AppendString(followers_[i].output, writes_);
      followers_[i].Flush();
      ++unacknowledged_[i];
    }
    if (!writes_.empty()) {
      log_.Sync(writes_);
      writes_.clear();
    }
    while (std::ranges::count(unacknowledged_, 0U) < (std::ssize(followers_) + 1) / 2) {
      ::poll(polled_.data(), polled_.size(), -1);
      for (std::size_t i = 0; i < followers_.size(); ++i) {
        Expect(polled_[i].revents == 0 || followers_[i].Receive(), "a follower has exited");
        unacknowledged_[i] -= std::exchange(followers_[i].input, {}).size();
      }
    }
  }

  FloorLog& log_;
  const bool confirms_reads_;
  std::vector<Socket> followers_;
  std::vector<pollfd> polled_;
  std::vector<std::size_t> unacknowledged_;  // Groups, by follower.
  std::vector<std::array<char, RecordModel::kValueBytes>> values_;
  std::vector<std::string_view> words_;
  std::string writes_;
};

int RunFloor(const Strings& arguments) {
  Require<UsageError>(
      arguments.size() >= 2 && Contains(Strings{"follower", "leader", "leaseholder"}, arguments[0]),
      "expected the arguments follower|leader|leaseholder NEW_LOG_FILE [FOLLOWER_PORT...]");
  FloorLog log(arguments[1]);
  const Socket listener = Socket::Listen();
  std::cout << "listening on port " << listener.LocalPort() << '\n' << std::flush;
  if (arguments[0] != "follower") {
    FloorLeader(log, std::span(arguments).subspan(2), arguments[0] == "leader").Serve(listener);
  }
  Follow(listener.Accept(), log);
  return 0;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-floor", firn::bench::RunFloor, argc, argv);
}
