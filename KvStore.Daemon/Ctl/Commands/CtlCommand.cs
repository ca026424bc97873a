using System.CommandLine;
using KvStore.Daemon.Ctl.Help;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Commands;

/// <summary>One thing kvctl does: its place on the command line and what it then runs.</summary>
internal abstract class CtlCommand(string name, string description, string example) : ToolCommand(name, description, example)
{
    /// <summary>Does it.</summary>
    /// <returns>One of <see cref="ExitCode"/>.</returns>
    /// <exception cref="UsageException">The arguments do not go together; nothing was sent.</exception>
    /// <exception cref="KvException">The request failed, and there is nothing more to say of it than the error.</exception>
    public abstract Task<int> RunAsync(ParseResult parse, CtlContext context);

    /// <summary>Whether only the node on this host can do it, so that the environment does not name another one.</summary>
    public virtual bool IsForOwnNode(ParseResult parse) => false;

    /// <summary>The exit status when its arguments are wrong, or when kvctl fails in a way that nobody has foreseen.</summary>
    /// <param name="usual">That of all other commands.</param>
    public virtual int CodeOfFailure(int usual) => usual;

    /// <summary>What is said of a request that failed.</summary>
    public virtual CtlError ErrorOf(KvException failure) => CtlError.Of(failure);

    /// <summary>Whether it can show where the time of its requests went.</summary>
    public virtual bool KnowsTrace => false;

    /// <summary>
    /// Whether its arguments are keys and values to write. One that reads `-h` must not end with help and status 0, as if it had been written.
    /// </summary>
    public virtual bool WritesArguments => false;

    /// <summary>Refuses two options together while parsing.</summary>
    protected void Exclusive(params Option[] options) => Validators.Add(result =>
    {
        var given = options.Where(o => result.GetResult(o) is { Implicit: false }).Select(o => o.Name).ToArray();
        if (given.Length > 1) result.AddError($"{Spoken.And(given)} cannot be used together");
    });
}
