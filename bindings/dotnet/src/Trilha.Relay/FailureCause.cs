using System.Data.Common;
using System.Diagnostics;
using System.Net.Sockets;
using System.Reflection;
using System.Text.RegularExpressions;

namespace Trilha;

/// <summary>Which bug an exception is: its class, and the application's frame that threw it. Every viewer sees both, so no text of the exception is read.</summary>
internal sealed partial record FailureCause(string Class, string? Location)
{
    private static readonly HashSet<string?> OwnAssemblies =
    [
        "Trilha",
        "Trilha.AspNetCore",
        "Trilha.EntityFrameworkCore",
        "Trilha.Relay",
    ];

    /// <summary>Describes the innermost exception that passed through the application's code, or else the innermost one and the message's handlers.</summary>
    public static FailureCause Of(Exception error, Destination destination, MessageContext message)
    {
        var handlers = destination
            .Module.Handlers.Select(handler => handler.Handler)
            .Append(destination.Transport)
            .OfType<Type>()
            .Select(type => type.Assembly)
            .ToHashSet();
        Stack<Exception> chain = new();
        for (var each = error; each is not null; each = each.InnerException)
            chain.Push(each);
        // One save can break several kinds of constraint, and each is another bug. A failed connection is none.
        var state = chain.Peek() switch
        {
            DbException { SqlState: { Length: 5 } code } => $" (SQLSTATE {code})",
            SocketException socket => $" (socket {socket.SocketErrorCode})",
            _ => "",
        };
        foreach (var each in chain)
        {
            if (LocationOf(each, handlers) is { } location)
                return new(each.GetType() + state, location);
        }
        return new(chain.Peek().GetType() + state, destination.NameHandlersOf(message));
    }

    private static string? LocationOf(Exception error, HashSet<Assembly> handlers)
    {
        try
        {
            foreach (var frame in new StackTrace(error, fNeedFileInfo: true).GetFrames())
            {
                if (
                    frame.GetMethod() is { DeclaringType: { } type } method
                    && IsApplication(type.Assembly, handlers)
                    && !IsHidden(method)
                    && !IsHidden(type)
                )
                    return $"{NameOf(type, method)} ({PositionOf(frame)})";
            }
        }
        catch (Exception unreadable) when (unreadable is IOException or TypeLoadException or BadImageFormatException)
        {
            // A frame's attribute is in an assembly that cannot be loaded. The failure must still be reported.
        }
        return null;
    }

    private static bool IsHidden(MemberInfo member) =>
        member.IsDefined(typeof(StackTraceHiddenAttribute), inherit: false);

    // A build copies the symbol files of its projects, and not those of packages. Without them, Shop.Domain still belongs to Shop.Billing.
    private static bool IsApplication(Assembly assembly, HashSet<Assembly> handlers)
    {
        if (assembly.IsDynamic || OwnAssemblies.Contains(assembly.GetName().Name))
            return false;
        var family = FamilyOf(assembly);
        return handlers.Contains(assembly)
            || (
                family is not ("System" or "Microsoft")
                && (
                    handlers.Any(each => FamilyOf(each) == family)
                    || File.Exists(Path.Combine(AppContext.BaseDirectory, $"{assembly.GetName().Name}.pdb"))
                )
            );
    }

    private static string? FamilyOf(Assembly assembly) => assembly.GetName().Name?.Split('.')[0];

    // The compiler moves async methods and lambdas into nested types, with the source's name in angle brackets.
    private static string NameOf(Type type, MethodBase method)
    {
        var source = SourceName().Match(method.Name + (type.IsNested ? type.Name : ""));
        while (type.Name.StartsWith('<') && type.DeclaringType is { } outer)
            type = outer;
        return $"{type.Name.Split('`')[0]}.{(source.Success ? source.Groups[1].Value : method.Name)}";
    }

    // Folders differ between builds. Without symbols, the offset still tells two throws of one method apart.
    private static string PositionOf(StackFrame frame) =>
        frame.GetFileName() is { } path
            ? $"{path.Split('/', '\\')[^1]}:{frame.GetFileLineNumber()}"
            : $"IL_{frame.GetILOffset():x4}";

    [GeneratedRegex(@"(\w+)>(?:\$|[bdg]__)")]
    private static partial Regex SourceName();
}
