from django import conf, forms
from django.contrib import messages
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.utils import timezone
from django.views.decorators.http import require_GET, require_http_methods

from apps.audit import versions
from apps.dashboard.overview import sharing
from apps.weekly import services
from apps.weekly.models import Subscription


class SubscriptionForm(forms.ModelForm):
    class Meta:
        model = Subscription
        fields = ("wanted", "address", "day", "hour", "timezone")

    def clean(self) -> dict[str, object]:
        cleaned = super().clean() or {}
        if cleaned.get("wanted") and not cleaned.get("address"):
            self.add_error("address", "Enter an e-mail address.")
        return cleaned


def _subscription(request: HttpRequest) -> Subscription:
    """The user's subscription, perhaps not saved yet."""
    subscription = Subscription.objects.filter(user=request.user).first()
    zone = str(sharing.time_zone(request.GET.get("zone", "")))
    return subscription or Subscription(user=request.user, address=request.user.email, timezone=zone)


@require_http_methods(["GET", "POST"])
def settings(request: HttpRequest) -> HttpResponse:
    """The user's subscription, and its last deliveries."""
    subscription = _subscription(request)
    form = SubscriptionForm(request.POST or None, instance=subscription)
    form.fields["timezone"].widget.attrs["data-own-zone"] = not (form.is_bound or subscription.pk)
    status = 400 if form.errors else 200
    if request.method == "POST" and form.is_valid():
        saved = form.save(commit=False)
        saved.since = timezone.now()  # summaries due before are not sent
        try:
            with versions.lock_unless_stale(saved if saved.pk else None, versions.posted_version(request)):
                saved.save()
        except versions.Stale:
            status = 409
        else:
            services.retry_failed(saved)
            messages.success(request, f"Saved: {saved}." if saved.wanted else "Unsubscribed.")
            return redirect("weekly:settings")
    context = {
        "form": form,
        "deliveries": subscription.deliveries.all()[:5] if subscription.pk else [],
        "carried": conf.settings.CHAOSBOARD_SENDS_MAIL,
    }
    return render(request, "weekly/settings.html", context, status=status)


@require_GET
def preview(request: HttpRequest) -> HttpResponse:
    """The current summary as the mail shows it, as text or HTML."""
    text, html = services.render(_subscription(request), services.content(timezone.now()))
    if request.GET.get("as") == "text":
        return HttpResponse(text, content_type="text/plain; charset=utf-8")
    return HttpResponse(html)
