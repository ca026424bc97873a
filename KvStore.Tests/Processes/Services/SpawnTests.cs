using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Children;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>How `exec` replaces its process. The tests' own program does that here, while it starts threads.</summary>
[Parallelizable]
internal sealed class SpawnTests
{
    public const string Verb = "replace-while-threads-start";

    private const int SetSignal = 10, SetLease = 1024, WriteLease = 1, NoLease = 2, SigUrg = 23;

    public static int Run(string program)
    {
        // The first output starts a thread, so it must not be that of the handler.
        Console.Error.WriteLine("ready");
        AppDomain.CurrentDomain.UnhandledException += (_, _) =>
            Console.WriteLine(Path.GetFileName(new DirectoryInfo("/proc/thread-self").LinkTarget));
        new Thread(StartThreads) { IsBackground = true }.Start();
        return new Spawn(Encoding.UTF8.GetBytes(program), [[.. "program"u8]], []).Replace();

        static void StartThreads()
        {
            try
            {
                while (true) new Thread(() => { }).Start();
            }
            catch (OutOfMemoryException refused)
            {
                // Unlike the native runtime, that of the tests calls no handler for this type.
                throw new InvalidOperationException("cannot start a thread", refused);
            }
        }
    }

    /// <summary>A file lease on the interpreter blocks execve in the phase in which Linux refuses threads.</summary>
    [Test]
    public void The_command_runs_although_another_thread_fails_to_start_a_thread_meanwhile()
    {
        var folder = Directory.CreateTempSubdirectory("kvd-test-").FullName;
        try
        {
            const string Prepare = """cd "$0" && cp /bin/sh sh && printf '#!%s/sh\necho started' "$0" > run && chmod +x run""";
            new ProcessRunner("sh", ["-c", Prepare, folder]).Run().ExitCode.ShouldBe(0);
            using var interpreter = File.OpenHandle($"{folder}/sh");
            var descriptor = (int)interpreter.DangerousGetHandle();

            // The usual signal for a lease, SIGIO, would end the tests.
            Libc.FileControl(descriptor, SetSignal, SigUrg).ShouldBe(0);
            Libc.FileControl(descriptor, SetLease, WriteLease).ShouldBe(0);
            using var child = new BackgroundProcess("dotnet", typeof(SpawnTests).Assembly.Location, Verb, $"{folder}/run");
            Eventually.Holds(() => child.Out.EndsWith('\n'));
            var failedThread = child.Pids()[0];
            Eventually.Holds(() => BackgroundProcess.StateOf(failedThread) is 'S' or null);
            Libc.FileControl(descriptor, SetLease, NoLease).ShouldBe(0);
            (child.End().ExitCode, child.Out).ShouldBe((0, $"{failedThread}\nstarted\n"), child.Error);
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
