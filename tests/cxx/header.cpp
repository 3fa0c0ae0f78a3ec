/* tenure.hpp at a real node, and in the simulator. cmocka's failures leave by longjmp(), so a failed
 * test leaks what it has open. */
#include <tenure/tenure.hpp>

#include <atomic>
#include <csetjmp>
#include <cstdarg>
#include <filesystem>
#include <fstream>
#include <unistd.h>

extern "C" {
#include <cmocka.h>
}

namespace fs = std::filesystem;
using namespace std::chrono_literals;

namespace
{

constexpr auto patience = 60s;

/* All values, one after the other. */
struct Text : tenure::MemoryMachine {
    std::string text;
    std::atomic<int> throws{0};
    bool merges = false;

    std::string execute(std::string_view value, const tn_execution &) override
    {
        if (value == "later") {
            throw tenure::UnknownValue();
        }
        if (throws > 0) {
            throws--;
            throw std::runtime_error("not yet");
        }
        return text += value;
    }
    std::string save() override
    {
        return throws > 0 ? throw 7 : text;
    }
    void load(std::string_view state) override
    {
        text = (merges ? text : "") + std::string(state);
    }
};

/* The length of all values, in the file "length" with the slot. */
struct Length : tenure::FileMachine {
    fs::path path;
    uint64_t length = 0;
    uint64_t slot = 0;
    std::atomic<int> rollbacks{0};

    explicit Length(const std::string &directory) : path(directory + "/length")
    {
        read();
    }
    void read()
    {
        length = slot = 0;
        std::ifstream(path) >> slot >> length;
    }
    std::string execute(std::string_view value, const tn_execution &) override
    {
        return std::to_string(length += value.size());
    }
    void commit(uint64_t last) override
    {
        if (rollbacks > 0) {
            rollbacks--;
            read();
            throw tenure::RolledBack();
        }
        std::ofstream(path.string() + ".next") << last << ' ' << length;
        fs::rename(path.string() + ".next", path);
        slot = last;
    }
    uint64_t covered() noexcept override
    {
        return slot;
    }
    std::vector<File> pin_files() override
    {
        return fs::exists(path) ? std::vector<File>{{"length", path}} : std::vector<File>{};
    }
    void load_files(const std::string &directory) override
    {
        fs::rename(directory + "/length", path);
        read();
    }
};

std::string directory;

int make_directory(void **)
{
    directory = fs::temp_directory_path() / "cxx-XXXXXX";
    return mkdtemp(directory.data()) != nullptr ? 0 : -1;
}

int remove_directory(void **)
{
    fs::remove_all(directory);
    return 0;
}

tenure::Result<tenure::Node> open_node()
{
    tn_node_table table{};
    table.name = "leader";
    table.options.proposer_ns = TN_SECOND / 2;
    tn_node_options options{};
    options.data_dir = directory.c_str();
    options.tables = &table;
    options.tables_count = 1;
    return tenure::Node::open(options);
}

void owners_close_in_any_order_and_errors_are_values(void **)
{
    {
        tenure::Group group = *tenure::Group::open(*open_node(), {std::make_shared<Text>()});
        assert_string_equal(tenure::Client(group).propose("a", patience)->bytes.c_str(), "a");
        assert_int_equal(tn_group_checkpoint(group.get(), 0), TN_OK);
        tenure::Result<tenure::Node> second = open_node();
        assert_false(static_cast<bool>(second));
        assert_int_equal(second.error().code(), TN_ERROR_LOCKED);
        assert_true(std::string(second.error().message()).find(directory) != std::string::npos);
    }
    tenure::Node node = *open_node();
    assert_int_equal(node.members()->count, 1);
    assert_int_equal(tenure::Group::open(node, {nullptr}).error().code(), TN_ERROR_INVALID);
    assert_int_equal(tenure::Lease::open(node, "x", "none").error().code(), TN_ERROR_NOT_FOUND);
    tenure::Lease lease = *tenure::Lease::open(node, "x");
    assert_int_equal(lease.wait(patience).code(), TN_OK);
    assert_true(lease.owned().value_or(0) > 0);
    tenure::Client client(*tenure::Group::open(node, {std::make_shared<Text>()}));
    assert_string_equal(client.propose("b", patience)->bytes.c_str(), "ab");
}

void futures_and_callbacks_get_each_outcome(void **)
{
    auto machine = std::make_shared<Text>();
    tenure::Group group = *tenure::Group::open(*open_node(), {machine});
    auto first = group.propose("a");
    assert_string_equal(first.get()->bytes.c_str(), "a");
    std::promise<std::string> called;
    group.propose("b",
                  [&](tenure::Result<tenure::Reply> reply) { called.set_value(reply->bytes); });
    assert_string_equal(called.get_future().get().c_str(), "ab");
    assert_string_equal(group.read([&] { return machine->text; }).get()->c_str(), "ab");
    assert_true(group.is_leader());
    assert_string_equal(group.leader().c_str(), "default");
    assert_int_equal(group.hand_over().code(), TN_ERROR_NOT_FOUND);
    std::string huge(TN_VALUE_BYTES_MAX + 1, 'x');
    assert_int_equal(group.propose(huge).get().error().code(), TN_ERROR_TOO_LARGE);
}

void no_exception_reaches_the_library(void **)
{
    auto machine = std::make_shared<Text>();
    tenure::Group group = *tenure::Group::open(*open_node(), {machine});
    machine->throws = 2;
    assert_string_equal(group.propose("a").get()->bytes.c_str(), "a");
    machine->throws = 1;
    assert_int_equal(tn_group_checkpoint(group.get(), 0), TN_ERROR_IO);
    group.propose("b", [](const tenure::Result<tenure::Reply> &) { throw 1; });
    group.read_then([](const tenure::Error &) { throw 2; });
    int thrown = 0;
    try {
        (void)group.read([]() -> int { throw 3; }).get();
    } catch (int number) {
        thrown = number;
    }
    assert_int_equal(thrown, 3);
    assert_string_equal(group.propose("c").get()->bytes.c_str(), "abc");
    assert_false(static_cast<bool>(tenure::Client(group).propose("later", 2s)));
    assert_int_equal(group.status()->halt, TN_HALT_VALUE);
}

void a_machine_with_files_rolls_back_and_restarts(void **)
{
    for (const char *expected : {"3", "6"}) {
        tenure::Node node = *open_node();
        auto machine = std::make_shared<Length>(directory);
        machine->rollbacks = 1;
        tenure::Client client(*tenure::Group::open(node, {machine}));
        assert_string_equal(client.propose("abc", patience)->bytes.c_str(), expected);
        assert_int_equal(machine->rollbacks, 0);
    }
}

std::string draw(uint64_t random)
{
    return std::string(1 + tn_sim_below(&random, 3), 'x');
}

void the_simulator_judges_both_kinds_of_machines(void **)
{
    tenure::Simulation<Length> files;
    assert_int_equal(tenure::simulate(files).error().code(), TN_ERROR_INVALID);
    files.open = [](const std::string &own) { return std::make_unique<Length>(own); };
    files.draw = draw;
    files.digest = [](Length &machine) { return std::to_string(machine.length); };
    files.options.seeds_count = 10;
    assert_true(tenure::simulate(files)->loads > 0);
    files.invariant = [](Length &) -> std::string { throw std::logic_error("wrong"); };
    assert_int_equal(tenure::simulate(files).error().code(), TN_ERROR_MACHINE);

    tenure::Simulation<Text> merging;
    merging.open = [](const std::string &) {
        auto machine = std::make_unique<Text>();
        machine->merges = true;
        return machine;
    };
    merging.draw = draw;
    merging.digest = [](Text &machine) { return machine.text; };
    std::string report = tenure::simulate(merging).error().message();
    assert_true(report.find("load() must replace") != std::string::npos);
    merging.draw = [](uint64_t) { return std::string(TN_SIM_VALUE_BYTES_MAX, 'x'); };
    report = tenure::simulate(merging).error().message();
    assert_true(report.find("TN_RESULT_BYTES_MAX") != std::string::npos);
}

} // namespace

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_directory, remove_directory)

int main()
{
    const CMUnitTest tests[] = {
        TEST(owners_close_in_any_order_and_errors_are_values),
        TEST(futures_and_callbacks_get_each_outcome),
        TEST(no_exception_reaches_the_library),
        TEST(a_machine_with_files_rolls_back_and_restarts),
        TEST(the_simulator_judges_both_kinds_of_machines),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
