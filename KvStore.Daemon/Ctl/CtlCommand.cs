using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl;

/// <summary>A command of kvctl: its definition on the command line, and its action.</summary>
internal abstract class CtlCommand(string name, string description, string example) : ToolCommand(name, description, example)
{
    /// <summary>Runs the command.</summary>
    /// <returns>One of <see cref="ExitCode"/>.</returns>
    /// <exception cref="UsageException">The arguments do not go together; nothing was sent.</exception>
    /// <exception cref="KvException">The request failed, and the error needs no further context.</exception>
    public abstract Task<int> RunAsync(ParseResult parse, CtlContext context);

    /// <summary>Whether only the local node can serve the command. The endpoints of the environment are then ignored.</summary>
    public virtual bool IsForOwnNode(ParseResult parse) => false;

    /// <summary>Returns the exit status for invalid arguments and for unexpected exceptions.</summary>
    /// <param name="usual">The status that other commands use.</param>
    public virtual int CodeOfFailure(int usual) => usual;

    /// <summary>Is called after invalid arguments or variables were reported. The parse may have errors.</summary>
    public virtual void OnRefused(ParseResult parse, Action<string> warn)
    {
    }

    /// <summary>Converts a failed request into the error that is printed.</summary>
    public virtual RequestError ErrorOf(KvException failure) => CtlError.Of(failure);

    /// <summary>Whether it is meant to run in a systemd unit. An interruption then ends it with <see cref="ExitCode.ByInterruption"/>.</summary>
    public virtual bool IsService => false;

    /// <summary>Whether the command looks for the program after `--` itself, to report that it is missing.</summary>
    public virtual bool FindsProgramItself => false;

    /// <summary>Whether it moves so much data that one thread for all sockets could limit it.</summary>
    public virtual bool NeedsThroughput => false;

    /// <summary>Whether it asks a cluster. A command that does not also runs with an empty KVCTL_ENDPOINTS.</summary>
    public virtual bool UsesCluster => true;

    /// <summary>Whether the command supports --trace.</summary>
    public virtual bool KnowsTrace => false;

    /// <summary>
    /// Whether its arguments are keys and values to write. One that reads `-h` must not end with help and status 0, as if it had been written.
    /// </summary>
    public virtual bool WritesArguments => false;

    /// <summary>Returns whether its writes count as those of a person or of a program.</summary>
    /// <exception cref="UsageException">The message is too long.</exception>
    public virtual WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Program;

    /// <summary>Whether programs write their own state with it. That is no manual change, and no rollback undoes it.</summary>
    public virtual bool ServesPrograms => false;

    /// <summary>Refuses two options together while parsing.</summary>
    protected void Exclusive(params Option[] options) => Validators.Add(result =>
    {
        var given = options.Where(o => result.GetResult(o) is { Implicit: false }).Select(o => o.Name).ToArray();
        if (given.Length > 1) result.AddError($"{Spoken.And(given)} cannot be used together");
    });
}
