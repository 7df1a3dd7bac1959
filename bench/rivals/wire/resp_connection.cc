// SPDX-License-Identifier: Apache-2.0
//
// Valkey and the floor. The writes that are sent together share one WAIT for the replicas.
#include <deque>

#include "rivals/wire/resp.h"
#include "rivals/wire/wire_connection.h"

namespace firn::bench {
namespace {

class RespConnection final : public WireConnection {
 public:
  RespConnection(Socket socket, const RecordModel& model, std::size_t replicas)
      : WireConnection(std::move(socket), model), replicas_(replicas) {
    resp::AppendHeader(wait_command_, resp::kArray, 3);
    for (const std::string& word : Strings{"WAIT", std::to_string(replicas), "0"}) {
      resp::AppendString(wait_command_, word);
    }
  }

  void Send(RecordCall& call) override {
    if (NeedsWait(call) && output().ends_with(wait_command_)) {
      output().resize(output().size() - wait_command_.size());
      pending_.pop_back();
    }
    call.method == kPut ? AppendWrite(call) : AppendRead(call);
    pending_.push_back(&call);
    if (NeedsWait(call)) {
      output() += wait_command_;
      pending_.push_back(nullptr);
    }
  }

 private:
  using enum RecordCall::Method;

  bool NeedsWait(const RecordCall& call) const { return call.method == kPut && replicas_ > 0; }

  void AppendWrite(const RecordCall& call) {
    resp::AppendHeader(output(), resp::kArray, 1 + 2 * call.records.size());
    resp::AppendString(output(), call.records.size() > 1 ? "MSET" : "SET");
    for (const std::size_t record : call.records) {
      resp::AppendString(output(), model().Key(record));
      resp::AppendString(output(), model().Value(record));
    }
  }

  // These stores have no order, so a scan names every key. It serves only the verification.
  void AppendRead(const RecordCall& call) {
    const std::size_t count = call.method == kScan ? model().size() : call.records.size();
    resp::AppendHeader(output(), resp::kArray, 1 + count);
    resp::AppendString(output(), count > 1 ? "MGET" : "GET");
    for (std::size_t i = 0; i < count; ++i) {
      resp::AppendString(output(), model().Key(call.method == kScan ? i : call.records[i]));
    }
  }

  void Decode(std::string_view& bytes, Calls& finished) override {
    while (const auto item = resp::TakeItem(bytes)) {
      if (item->type == resp::kError) {
        throw std::runtime_error("a command failed: " + std::string(item->text));
      }
      RecordCall* const call = pending_.at(0);
      if (call == nullptr) {
        Expect(item->type == resp::kInteger && resp::ParseNumber(item->text) >= replicas_,
               "too few replicas acknowledged a write");
        finished.insert(finished.end(), unreplicated_.begin(), unreplicated_.end());
        unreplicated_.clear();
        pending_.pop_front();
      } else if (AcceptItem(*call, *item)) {
        (NeedsWait(*call) ? unreplicated_ : finished).push_back(call);
        pending_.pop_front();
      }
    }
  }

  // Returns whether the item ends the reply.
  bool AcceptItem(RecordCall& call, const resp::Item& item) {
    if (item.type == resp::kArray) {
      elements_left_ = resp::ParseNumber(item.text);
    } else if (call.method == kPut) {
      Expect(item.text == "OK", "a write was not acknowledged");
    } else {
      CheckNextValue(call, item.text);
      elements_left_ -= elements_left_ > 0 ? 1 : 0;
    }
    return elements_left_ == 0;
  }

  const std::size_t replicas_;
  std::string wait_command_;
  std::deque<RecordCall*> pending_;  // Null stands for a WAIT.
  Calls unreplicated_;
  std::size_t elements_left_ = 0;
};

}  // namespace

std::unique_ptr<WireConnection> MakeRespConnection(Socket socket, const RecordModel& model,
                                                   std::size_t replicas) {
  return std::make_unique<RespConnection>(std::move(socket), model, replicas);
}

}  // namespace firn::bench
