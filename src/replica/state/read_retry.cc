// SPDX-License-Identifier: Apache-2.0
#include "replica/state/read_retry.h"

#include <string>
#include <string_view>
#include <utility>

#include "replica/state/historical_reader.h"

namespace firn {
namespace {

// An iterator's error is final, so a retry opens another one.
class RetryingCursor final : public etcd::RowCursor {
 public:
  RetryingCursor(const Engine& engine, etcd::RowRange range, const ReadRetry& retry)
      : engine_(engine), range_(std::move(range)), retry_(retry) {
    ResumeIfFailed();
  }

  bool valid() const override { return rows_->valid(); }
  std::string_view name() const override { return rows_->name(); }
  std::string_view value() const override { return rows_->value(); }
  std::uint64_t sequence() const override { return rows_->sequence(); }
  void Next() override {
    target_.assign(rows_->name()).push_back('\0');
    rows_->Next();
    ResumeIfFailed();
  }
  void Seek(std::string_view name) override {
    target_ = name;
    rows_->Seek(target_);
    ResumeIfFailed();
  }
  Result<void> status() const override { return rows_->status(); }

 private:
  void ResumeIfFailed() {
    while (!rows_->valid() && !status() && retry_.ShouldRetry(status().error())) {
      rows_ = OpenRows(engine_, range_);
      if (status()) {
        rows_->Seek(target_);
      }
    }
  }

  const Engine& engine_;
  const etcd::RowRange range_;
  const ReadRetry& retry_;
  std::string target_ = range_.from;  // The cursor belongs at the first row from here on.
  std::unique_ptr<etcd::RowCursor> rows_ = OpenRows(engine_, range_);
};

}  // namespace

std::unique_ptr<etcd::RowCursor> ReadRetry::Open(const Engine& engine,
                                                 const etcd::RowRange& range) const {
  return std::make_unique<RetryingCursor>(engine, range, *this);
}

}  // namespace firn
