// SPDX-License-Identifier: Apache-2.0
//
// firn.ChangeStream, and the native half of firn.aio.ChangeStream.
#include "firn/change_stream.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "async_source.h"
#include "database.h"
#include "db/async/change_cursor.h"
#include "db/read/change_reader.h"
#include "db/read/copied_change.h"
#include "options.h"
#include "synchronized.h"
#include "values.h"

namespace firn::python {
namespace {

using internal::ChangeReader;
using std::chrono::milliseconds;

py::object ObjectOf(const CopiedChange& change) {
  // In the order of BatchEntry::Kind.
  constexpr std::array kKinds = {"put", "delete", "delete_range", "merge", "add", "append"};
  py::object object =
      Call(py::module_::import("firn.change").attr("Change"), change.sequence,
           kKinds.at(static_cast<std::size_t>(change.kind)), BytesOf(change.key),
           BytesOf(change.value), BytesOrNone(change.upper), UnixSecondsOf(change.expires),
           NameOf(change.keyspace), change.ends_batch);
  if (change.write_time) {
    object.attr("write_time") = UnixSecondsOf(change.write_time);
  }
  return object;
}

milliseconds WaitOf(const py::handle& seconds) {
  if (PyBool_Check(seconds.ptr()) != 0) {  // True would mean one second.
    throw py::type_error(
        "wait is a number of seconds or a timedelta, not a bool: pass math.inf to wait without a "
        "limit");
  }
  if (PyFloat_Check(seconds.ptr()) != 0 &&
      seconds.cast<double>() == std::numeric_limits<double>::infinity()) {
    return milliseconds::max();
  }
  const milliseconds wait = DurationOf(seconds);
  if (wait.count() < 0) {
    throw Failure({ErrorCode::kInvalidArgument, "the wait for a change must not be negative"});
  }
  return wait;
}

std::optional<ChangeOptions> ChangeOptionsOf(const py::handle& prefix, const py::handle& wait) {
  if (prefix.is_none() && wait.is_none()) {
    return std::nullopt;
  }
  return ChangeOptions{.prefix = std::optional<std::string>(ViewOf(BoundOf(prefix))),
                       .wait = wait.is_none() ? milliseconds(0) : WaitOf(wait)};
}

// An iterator that can be resumed after exhaustion to get newer changes.
class HeldChangeStream {
 public:
  HeldChangeStream(const Database& database, std::uint64_t sequence,
                   const std::optional<ChangeOptions>& options)
      : sequence_(sequence) {
    ChangeStream stream = database.Derive([&](firn::Database& opened) {
      return options ? opened.ChangesSince(sequence, *options) : opened.ChangesSince(sequence);
    });
    reader_ = &ChangeReader::Of(stream);
    stream_ = database.dependents()->Add(Synchronized(std::move(stream)), "change stream");
  }

  // A signal handler may raise during the read, or while the change becomes an object.
  py::object Next() {
    const auto stream = stream_->Use();
    Step step;
    if (!interrupted_.empty()) {
      step = std::move(interrupted_.front());
      interrupted_.pop_front();
    }
    py::object change;
    try {
      if (!step.change) {
        stream->Do([&](ChangeStream& locked) { return Read(locked, step); });
      }
      change = step.change ? ObjectOf(*step.change) : py::object();
    } catch (const py::error_already_set&) {
      if (step.change) {
        interrupted_.push_front(std::move(step));
      }
      throw;
    }
    undelivered_ -= step.change ? 1 : 0;
    sequence_ = std::max(sequence_.load(), step.sequence);
    if (!change) {
      throw py::stop_iteration();
    }
    return change;
  }

  // It takes no lock, because a thread that waits holds that.
  void Close() const {
    if (!stream_->released()) {
      reader_->Close();
      stream_->Release();
    }
  }
  std::uint64_t sequence() const { return sequence_; }

 private:
  struct Step {
    std::optional<CopiedChange> change{};
    std::uint64_t sequence = 0;
  };

  // The resume point also advances during a wait, which may never end with a change.
  Result<void> Read(const ChangeStream& stream, Step& step) {
    const Result<std::optional<Change>> next = ChangeReader::Of(stream).Next([&] {
      if (undelivered_ == 0) {
        sequence_ = stream.sequence();
      }
      return ReleasedGil::IsInterrupted();
    });
    if (!next) {
      return next.error();
    }
    if (const std::optional<Change>& change = *next) {
      step.change.emplace(*change, stream);
      ++undelivered_;
    }
    step.sequence = stream.sequence();
    return {};
  }

  std::shared_ptr<Held<Synchronized<ChangeStream>>> stream_;
  const ChangeReader* reader_;       // Valid until the stream is released.
  std::deque<Step> interrupted_;     // Read, but not given to the program.
  std::atomic<int> undelivered_{0};  // Those, and the changes that other threads are returning.
  std::atomic<std::uint64_t> sequence_;
};

class AsyncChangeStream {
 public:
  AsyncChangeStream(const AsyncSource& source, std::uint64_t sequence,
                    const std::optional<ChangeOptions>& options)
      : loop_(source.shared_loop()),
        cursor_(source.dependents().Add(
            std::make_shared<async::ChangeCursor>(source.keyspace(), sequence, options),
            "change stream")),
        wait_(options ? options->wait : milliseconds(0)) {}

  // The outcome is a tuple of the fields of a ChangeBatch.
  CallId Fetch() const {
    return loop_->Start(async::ChangeCursor::Read(*cursor_->Use()),
                        [](const async::ChangeBatch& batch) {
                          py::list changes;
                          for (const CopiedChange& change : batch.changes) {
                            changes.append(ObjectOf(change));
                          }
                          return py::make_tuple(changes, batch.sequence, batch.is_last);
                        });
  }
  void EndWait() const {
    if (!cursor_->released() && !loop_->is_inherited()) {
      (*cursor_->Use())->EndWait();
    }
  }
  // The caller cancels the reads in flight. The cursor ends with the last of them.
  void Close() const { cursor_->Release(); }
  double wait_seconds() const { return std::chrono::duration<double>(wait_).count(); }

 private:
  std::shared_ptr<AsyncLoop> loop_;
  std::shared_ptr<Held<std::shared_ptr<async::ChangeCursor>>> cursor_;
  milliseconds wait_;
};

}  // namespace

void DefineChangeStreams(py::module_& module, DatabaseClass& database, AsyncSourceClass& source) {
  py::class_<HeldChangeStream>(module, "ChangeStream", py::module_local())
      .def("__iter__", [](py::object self) { return self; })
      .def("__next__", &HeldChangeStream::Next)
      .def_property_readonly("sequence", &HeldChangeStream::sequence)
      .def("close", &HeldChangeStream::Close)
      .def("__enter__", [](py::object self) { return self; })
      .def("__exit__", [](const HeldChangeStream& self, const py::args&) { self.Close(); });
  database.def(
      "changes_since",
      [](const Database& self, std::uint64_t sequence, const py::object& prefix,
         const py::object& wait) {
        return std::make_unique<HeldChangeStream>(self, sequence, ChangeOptionsOf(prefix, wait));
      },
      py::arg("sequence") = 0, py::kw_only(), py::arg("prefix") = py::none(),
      py::arg("wait") = py::none());

  py::class_<AsyncChangeStream>(module, "_ChangeFeed", py::module_local())
      .def("fetch", &AsyncChangeStream::Fetch)
      .def("end_wait", &AsyncChangeStream::EndWait)
      .def("close", &AsyncChangeStream::Close)
      .def("wait_seconds", &AsyncChangeStream::wait_seconds);
  source.def("changes_since", [](const AsyncSource& self, std::uint64_t sequence,
                                 const py::object& prefix, const py::object& wait) {
    return AsyncChangeStream(self, sequence, ChangeOptionsOf(prefix, wait));
  });
}

}  // namespace firn::python
