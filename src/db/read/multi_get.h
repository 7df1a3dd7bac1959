// SPDX-License-Identifier: Apache-2.0
//
// One call of MultiGet. Keys start in groups whose CPU cache misses overlap. A key that needs data
// from the device requests it and is suspended. Suspended keys resume in turn after the others have
// started, so the call waits once for each read of the key that needs the most. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/read_context.h"
#include "db/read/merged_value.h"
#include "db/read/point_read.h"
#include "db/read/read_mode.h"
#include "db/read/read_path.h"

namespace firn {

class ReadPath::MultiGetCall {
 public:
  using Values = std::vector<std::optional<std::string>>;

  // `path` and `view` must outlive the call.
  MultiGetCall(const ReadPath& path, const View& view, ReadMode mode, ReadCaching caching,
               std::size_t bytes_max = SIZE_MAX)
      : path_(path), view_(view), mode_(mode), caching_(caching), bytes_max_(bytes_max) {}

  // Takes a sequence for each key, or one for all. Omits the last values if they exceed
  // `bytes_max`. Fails with the error of the first key, in the order of `keys`, that cannot be
  // read. Unless `traces` is empty, it gets the sequence and the trace of each value.
  Result<Values> Run(std::span<const std::string_view> keys,
                     std::span<const SequenceNumber> sequences, const Snapshot* snapshot = nullptr,
                     std::span<TracedRead> traces = {}) &&;

 private:
  // The search below a key's newest version, if that is an operand.
  struct Operands {
    Operands(const View& view, const Lookup& lookup) : chain(view, lookup) {}

    SequenceNumber newest;
    OperandChain chain;
    std::optional<PointRead> older;
    ReadTrace trace;
  };
  struct Progress {
    std::size_t index;  // The key's position in the call.
    ReadTrace trace{};
    Suspension suspension{};
    Found reference{};  // Set once only the separated value is missing. Its bytes are below.
    std::string reference_bytes{};
    std::unique_ptr<Operands> operands{};
  };
  struct SuspendedRead {
    PointRead read;
    Progress progress;
  };

  // Starts or resumes a read. Returns false if it is suspended.
  bool Advance(const PointRead& read, Progress& progress);
  // Reads one version. Returns false if it is an operand, so that an older one must follow.
  Result<bool> ReadVersion(const PointRead& newest, Progress& progress, ReadContext& read_context);
  Result<Found> ValueOf(const PointRead& read, const Found& version, Progress& progress,
                        ReadContext& read_context) const;
  void ResumeOldest();
  void Store(std::size_t index, std::string value);

  const ReadPath& path_;
  const View& view_;
  const ReadMode mode_;
  const ReadCaching caching_;
  const std::size_t bytes_max_;
  const Snapshot* snapshot_ = nullptr;
  std::span<TracedRead> traces_;
  Values values_;
  std::size_t bytes_ = 0;               // In `values_`.
  std::list<SuspendedRead> suspended_;  // Oldest request first.
  std::optional<Error> error_;
  std::size_t end_ = 0;  // The first key that failed or does not fit. Later keys are not read.
};

}  // namespace firn
