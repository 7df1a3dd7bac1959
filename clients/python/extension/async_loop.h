// SPDX-License-Identifier: Apache-2.0
//
// The calls of one database of firn.aio. firn/aio/_driver.py connects them to asyncio.
//
// A call is known by its ID, and owns no Python object, so the garbage collector sees every
// reference to a waiting task. Everything here requires the GIL, which is also the lock of the
// objects of db/async. No worker needs it.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>

#include "base/fork.h"
#include "database.h"
#include "db/async/loop.h"
#include "open_request.h"

namespace firn::python {

using async::CallId;

// What the context of a task carries while it runs the body of transact. The tasks that the body
// starts inherit it. They may outlive the body, or give their context to another thread.
struct RunningBody {
  std::shared_ptr<const async::Body> body;  // Null once transact has ended.
  std::thread::id thread = std::this_thread::get_id();
};

class AsyncLoop {
 public:
  // `body_variable` is a ContextVar for a RunningBody.
  AsyncLoop(OpenRequest request, py::object body_variable);
  AsyncLoop(const AsyncLoop&) = delete;
  AsyncLoop& operator=(const AsyncLoop&) = delete;
  ~AsyncLoop() { Stop(); }

  // `convert` turns the task's value into the call's outcome.
  template <typename T, typename Convert>
  CallId Start(Task<T> task, Convert convert) {
    const auto id = std::make_shared<CallId>();
    const async::Loop::BodyScope scope = EnterBody();
    return *id = loop_->Start(std::move(task),
                              [this, id, convert = std::move(convert)](Result<T> result) {
                                Finish(*id, [&]() -> py::object {
                                  if constexpr (std::is_void_v<T>) {
                                    Value(std::move(result));
                                    return convert();
                                  } else {
                                    return convert(Value(std::move(result)));
                                  }
                                });
                              });
  }
  CallId Start(Task<void> task) {
    return Start(std::move(task), [] { return py::none(); });
  }
  // Gives the calls in the scope to the body of the current task, if it has one. Throws unless the
  // loop is usable.
  async::Loop::BodyScope EnterBody() const;
  // Requires a scope of EnterBody.
  const async::Loop& loop() const { return *loop_; }

  // Returns a pair of ID and outcome for each call that has ended. A failure is an exception.
  py::list RunDue();
  void Cancel(CallId id);
  int descriptor() const { return descriptor_; }
  bool is_idle() const { return loop_ == nullptr || loop_->size() == 0; }
  bool has_cancelled_commits() const { return loop_ != nullptr && loop_->has_cancelled_commits(); }
  const std::string& location() const { return request_->path; }
  bool is_cluster() const { return request_->is_cluster(); }
  // Throws in a forked child.
  void CheckProcess() const;
  bool is_inherited() const { return process_.is_inherited(); }

  CallId CheckLocation();
  // Its outcome is a Database, whose blocking calls must stay away from the event loop.
  CallId Open();
  // Releases all objects of the database, and closes it. Returns nothing unless it was open.
  std::optional<CallId> Close();
  // Cancels all calls, and blocks until the database is closed and the threads have ended.
  void Stop();

 private:
  void Finish(CallId id, const std::function<py::object()>& outcome);
  std::shared_ptr<firn::Database> ReleaseDatabase();

  const ProcessMark process_;
  const std::shared_ptr<const OpenRequest> request_;
  const py::object body_variable_;
  std::shared_ptr<async::Loop> loop_;  // Null once stopped.
  const int descriptor_;
  py::list ended_;
  // These two are set while the database is open.
  std::shared_ptr<firn::Database> database_;
  std::shared_ptr<Dependents> dependents_;
};

void DefineAsyncLoop(py::module_& module);

}  // namespace firn::python
