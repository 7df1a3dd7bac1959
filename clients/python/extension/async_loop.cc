// SPDX-License-Identifier: Apache-2.0
#include "async_loop.h"

#include "db/async/job_age.h"
#include "db/option_values.h"

namespace firn::python {
namespace {

// Only workers wait for a cluster, and no signal reaches them.
std::shared_ptr<const OpenRequest> ForWorkers(OpenRequest request) {
  request.options.values().is_interrupted = &async::Loop::IsJobCancelled;
  request.options.values().call_age = &async::JobAge::OfThisThread;
  return std::make_shared<const OpenRequest>(std::move(request));
}

}  // namespace

AsyncLoop::AsyncLoop(OpenRequest request, py::object body_variable)
    : request_(ForWorkers(std::move(request))),
      body_variable_(std::move(body_variable)),
      loop_(Value(async::Loop::New())),
      descriptor_(loop_->descriptor()) {}

void AsyncLoop::CheckProcess() const {
  if (is_inherited()) {
    throw Failure({ErrorCode::kClosed,
                   "the database belongs to the parent of this forked process: call firn.aio.open "
                   "after the fork"});
  }
}

async::Loop::BodyScope AsyncLoop::EnterBody() const {
  CheckProcess();
  if (loop_ == nullptr) {
    throw Failure({ErrorCode::kClosed, "the database was closed"});
  }
  PyObject* found = nullptr;
  if (PyContextVar_Get(body_variable_.ptr(), nullptr, &found) != 0) {
    throw py::error_already_set();
  }
  const auto value = py::reinterpret_steal<py::object>(found);
  const RunningBody* const running = value ? value.cast<const RunningBody*>() : nullptr;
  const bool is_in_body = running != nullptr && running->thread == std::this_thread::get_id();
  return {*loop_, is_in_body ? running->body : nullptr};
}

void AsyncLoop::Finish(CallId id, const std::function<py::object()>& outcome) {
  py::object value;
  try {
    value = outcome();
  } catch (const Failure& failure) {
    failure.Restore();
    value = py::error_already_set().value();
  } catch (const py::error_already_set& error) {
    value = error.value();
  }
  ended_.append(py::make_tuple(id, value));
}

py::list AsyncLoop::RunDue() {
  if (loop_ != nullptr) {
    loop_->RunDue();
  }
  return std::exchange(ended_, py::list());
}

void AsyncLoop::Cancel(CallId id) {
  if (loop_ != nullptr) {
    loop_->Cancel(id);
  }
}

CallId AsyncLoop::CheckLocation() {
  return Start(Offload(JobKind::kOther, [request = request_] { return request->CheckLocation(); }),
               [](const std::optional<std::string>& warning) {
                 return warning ? NameOf(*warning) : py::none();
               });
}

CallId AsyncLoop::Open() {
  return Start(Offload(JobKind::kOther, [request = request_] { return request->Open(); }),
               [this](firn::Database opened) {
                 OpenDatabase open(std::move(opened));
                 database_ = open.shared();
                 std::unique_ptr<Database> adopted =
                     Database::Adopt(std::move(open), location(), request_->mirror_warnings);
                 dependents_ = adopted->dependents();
                 return py::cast(std::move(adopted));
               });
}

std::shared_ptr<firn::Database> AsyncLoop::ReleaseDatabase() {
  std::shared_ptr<firn::Database> database = std::exchange(database_, nullptr);
  if (const std::shared_ptr<Dependents> dependents = std::exchange(dependents_, nullptr)) {
    dependents->Release();
  }
  return database;
}

// The worker also destroys the database, which may have much memory to free.
std::optional<CallId> AsyncLoop::Close() {
  if (database_ == nullptr) {
    return std::nullopt;
  }
  return Start(Offload(JobKind::kOther, [database = ReleaseDatabase()]() mutable {
    return std::exchange(database, nullptr)->Close();
  }));
}

// Once the objects of the database are released, no other thread can reach those of the loop.
void AsyncLoop::Stop() {
  if (is_inherited() || loop_ == nullptr) {
    return;
  }
  std::shared_ptr<firn::Database> database = ReleaseDatabase();
  std::shared_ptr<async::Loop> loop = std::exchange(loop_, nullptr);
  DestroyWithoutGil([&] {
    loop.reset();
    if (database != nullptr) {
      static_cast<void>(std::exchange(database, nullptr)->Close());
    }
  });
}

void DefineAsyncLoop(py::module_& module) {
  // NOLINTNEXTLINE(bugprone-unused-raii): the module keeps the class.
  py::class_<RunningBody, std::shared_ptr<RunningBody>>(module, "_Body", py::module_local());
  py::class_<AsyncLoop, std::shared_ptr<AsyncLoop>>(module, "_Loop", py::module_local())
      .def(py::init([](py::object body_variable, const py::object& directory,
                       const py::object& archive, const py::dict& options) {
        return std::make_shared<AsyncLoop>(
            OpenRequest(directory, archive, py::reinterpret_borrow<py::kwargs>(options)),
            std::move(body_variable));
      }))
      .def("run_due", &AsyncLoop::RunDue)
      .def("cancel", &AsyncLoop::Cancel)
      .def("descriptor", &AsyncLoop::descriptor)
      .def("is_idle", &AsyncLoop::is_idle)
      .def("is_cluster", &AsyncLoop::is_cluster)
      .def("location", [](const AsyncLoop& self) { return BytesOf(self.location()); })
      .def("check_process", &AsyncLoop::CheckProcess)
      .def("is_inherited", &AsyncLoop::is_inherited)
      .def("check_location", &AsyncLoop::CheckLocation)
      .def("open", &AsyncLoop::Open)
      .def("close", &AsyncLoop::Close)
      .def("stop", &AsyncLoop::Stop);
}

}  // namespace firn::python
