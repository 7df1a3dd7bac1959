// SPDX-License-Identifier: Apache-2.0
//
// firn-bench-mirror measures handles with a mirror, while a plain handle writes one put at a time.
// runs.py describes its arguments, input and output. A request's connections are the mirrors that
// are open, and its operation is one of these:
//
//   get, scan   reads one or 20 records from the first mirror, while another thread writes
//   put         writes, and waits for no mirror
//   lag         writes, and times how long the first mirror then takes to show the value
#include <atomic>
#include <future>
#include <thread>

#include "firn/database.h"
#include "rivals/client_program.h"
#include "rivals/record_model.h"

namespace firn::bench {
namespace {

class MirrorClients {
 public:
  MirrorClients(std::string url, std::size_t keys)
      : url_(std::move(url)), model_('m', keys), writer_(ValueOrThrow(Database::Open(url_))) {
    Require<UsageError>(keys >= kScannedRecords, "a scan needs more keys");
    for (std::size_t record = 0; record < keys;) {
      WriteBatch batch;
      for (const std::size_t end = std::min(record + 1000, keys); record < end; ++record) {
        batch.Put(model_.Key(record), model_.Value(record));
      }
      ThrowIfFailed(writer_.Write(batch));
    }
  }

  RunReport Run(const RunRequest& request) {
    mirrors_.resize(std::min(mirrors_.size(), request.connections));
    while (mirrors_.size() < request.connections) {
      mirrors_.push_back(ValueOrThrow(Database::Open(url_ + "?mirror=1s&mirror_prefix=m")));
    }
    if (request.operation == "put") {
      return Repeat(request, [this](RunReport&) { PutNewValue(); });
    }
    Require<UsageError>(!mirrors_.empty(), "only puts run without a mirror");
    const MirrorStatus before = mirrors_.front().GetMirrorStatus().value();
    RunReport report = request.operation == "lag"
                           ? Repeat(request, std::bind_front(&MirrorClients::TimeLag, this))
                           : ReadBesideWriter(request);
    const MirrorStatus after = mirrors_.front().GetMirrorStatus().value();
    const auto local = static_cast<double>(after.local_reads - before.local_reads);
    const auto remote = static_cast<double>(after.remote_reads - before.remote_reads);
    report.figures = {{"local_share", local / (local + remote)},
                      {"bytes_per_record", static_cast<double>(after.memory_bytes) /
                                               static_cast<double>(model_.size())}};
    return report;
  }

  // A snapshot makes each mirror catch up.
  void Verify() const {
    for (const Database& mirror : mirrors_) {
      const Snapshot snapshot = mirror.TakeSnapshot();
      CheckScan(mirror, {.snapshot = &snapshot}, 0, model_.size());
    }
  }

 private:
  static constexpr std::size_t kScannedRecords = 20;

  template <typename Step>
  static RunReport Repeat(const RunRequest& request, const Step& step) {
    RunReport report{.operations = {0}};
    const SteadyClock::time_point start = SteadyClock::now();
    do {
      step(report);
      ++report.operations.front();
    } while ((report.seconds = SecondsSince(start)) < request.seconds);
    return report;
  }

  std::size_t PutNewValue() {
    const std::size_t record = random_.Below(model_.size());
    model_.Update(record);
    ThrowIfFailed(writer_.Put(model_.Key(record), model_.Value(record)));
    return record;
  }

  void TimeLag(RunReport& report) {
    const std::size_t record = PutNewValue();
    const SteadyClock::time_point acknowledged = SteadyClock::now();
    while (ValueOrThrow(mirrors_.front().Get(model_.Key(record))) != model_.Value(record)) {
      std::this_thread::yield();
    }
    report.latencies.Add(SteadyClock::now() - acknowledged);
  }

  // The writer repeats the values that the records have, so that every read can be checked.
  RunReport ReadBesideWriter(const RunRequest& request) {
    std::atomic<bool> has_ended{false};
    std::future<void> writing = std::async(std::launch::async, [&, seed = random_.Next()] {
      for (Random random(seed); !has_ended;) {
        const std::size_t record = random.Below(model_.size());
        ThrowIfFailed(writer_.Put(model_.Key(record), model_.Value(record)));
      }
    });
    const std::shared_ptr<void> end_writer(nullptr, [&has_ended](void*) { has_ended = true; });
    const bool scans = request.operation == "scan";
    RunReport report = Repeat(request, [&](RunReport&) { scans ? ScanAtRandom() : GetAtRandom(); });
    has_ended = true;
    writing.get();
    return report;
  }

  void GetAtRandom() {
    const std::size_t record = random_.Below(model_.size());
    model_.CheckValue(record, ValueOrThrow(mirrors_.front().Get(model_.Key(record))).value());
  }

  void ScanAtRandom() {
    const std::size_t first = random_.Below(model_.size() - kScannedRecords + 1);
    CheckScan(mirrors_.front(), {}, first, first + kScannedRecords);
  }

  void CheckScan(const Database& mirror, ScanOptions range, std::size_t first,
                 std::size_t end) const {
    range.lower = model_.Key(first);
    range.upper = model_.Key(end);
    ScanRange rows = mirror.Scan(range);
    for (const auto& [key, value] : rows) {
      model_.CheckValue(first++, value);
    }
    ThrowIfFailed(rows.status());
    Require<std::runtime_error>(first == end, "a scan has missed records");
  }

  const std::string url_;
  RecordModel model_;
  Database writer_;
  std::vector<Database> mirrors_;
  Random random_{1};
};

int RunMirrors(const Strings& arguments) {
  Require<UsageError>(arguments.size() == 3, "expected the arguments ADDRESS KEYS CLIENTS");
  MirrorClients clients(arguments[0], std::stoul(arguments[1]));
  for (RunRequest request; request.Read();) {
    clients.Run(request).Print();
  }
  clients.Verify();
  return 0;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-mirror", firn::bench::RunMirrors, argc, argv);
}
