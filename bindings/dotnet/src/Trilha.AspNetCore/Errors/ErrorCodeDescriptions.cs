using Microsoft.AspNetCore.Mvc;
using Microsoft.AspNetCore.Mvc.ApiExplorer;
using Microsoft.AspNetCore.Mvc.ModelBinding;

namespace Trilha;

/// <summary>Lists error codes in an action's OpenAPI responses, each under its status and with its reason.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method, AllowMultiple = true)]
public sealed class ProducesErrorCodesAttribute(params string[] codes) : Attribute
{
    /// <summary>The error codes.</summary>
    public IReadOnlyList<string> Codes => codes;
}

/// <summary>Adds those responses to the API explorer, which every OpenAPI generator reads. The package thus depends on none of them.</summary>
internal sealed class ErrorCodeDescriptions(ErrorCodeMap map, IErrorCodeStatusMapper mapper) : IApiDescriptionProvider
{
    public int Order => 0;

    public void OnProvidersExecuting(ApiDescriptionProviderContext context) { }

    public void OnProvidersExecuted(ApiDescriptionProviderContext context)
    {
        foreach (var operation in context.Results)
        {
            var codes = operation
                .ActionDescriptor.EndpointMetadata.OfType<ProducesErrorCodesAttribute>()
                .SelectMany(attribute => attribute.Codes)
                .Distinct();
            foreach (var ofStatus in codes.GroupBy(mapper.Resolve))
            {
                // Generators assume a success only while no response is listed.
                if (operation.SupportedResponseTypes.Count == 0)
                    operation.SupportedResponseTypes.Add(new() { StatusCode = 200 });
                var response = operation.SupportedResponseTypes.FirstOrDefault(listed =>
                    listed.StatusCode == ofStatus.Key
                );
                if (response is null)
                    operation.SupportedResponseTypes.Add(response = NewResponse(ofStatus.Key));
                response.Description = string.Join(
                    "\n\n",
                    ofStatus.Select(map.Describe).Prepend(response.Description).OfType<string>()
                );
            }
        }
    }

    private static ApiResponseType NewResponse(int status) =>
        new()
        {
            StatusCode = status,
            Type = typeof(ProblemDetails),
            ModelMetadata = new EmptyModelMetadataProvider().GetMetadataForType(typeof(ProblemDetails)),
            ApiResponseFormats = [new() { MediaType = "application/problem+json" }],
        };
}
